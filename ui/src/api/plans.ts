// What `explain=true` returns; docs/explain.md has the meanings.
import { type Answer, type Parameters, query } from "./client";

export interface Stage {
  stage: string;
  runs: string;
  rows_in: number;
  rows_out: number;
  milliseconds: number;
}

/** An operator that reads data. */
export interface Reader {
  operator: string;
  selector: string;
  /** Unix nanoseconds. */
  range: { start: string; end: string };
  blocks_must_hold?: string;
  rewrites: string[];
  stages: Stage[];
  measured: {
    streams: number;
    chunks_in_memory: number;
    blocks: Record<"of_objects" | "ruled_out_by_index" | "ruled_out_by_time" | "ruled_out_by_filter" | "read", number>;
    lines: Record<"read" | "counted_without_reading" | "passed" | "repeated", number>;
    bytes: Record<"of_lines" | "read_from_store", number>;
    times: Record<string, number>;
  };
}

export interface Plan {
  query: string;
  milliseconds: number;
  queue_milliseconds: number;
  readers: Reader[];
}

type Operator = Partial<Reader> & { inputs?: Operator[] };

/** Runs a query without the result cache, and returns what each part of it did. */
export async function fetchPlan(
  route: "query" | "query_range",
  parameters: Parameters,
  signal: AbortSignal,
): Promise<Answer<Plan>> {
  const { data, warnings } = await query<{ plan: Omit<Plan, "readers"> & { root: Operator | null } }>(
    `loki/api/v1/${route}`,
    { ...parameters, explain: true },
    signal,
    { headers: { "Cache-Control": "no-cache" } },
  );
  return { data: { ...data.plan, readers: readersOf(data.plan.root ?? {}) }, warnings };
}

function readersOf(operator: Operator): Reader[] {
  return operator.measured ? [operator as Reader] : (operator.inputs ?? []).flatMap(readersOf);
}
