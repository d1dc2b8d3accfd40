import type { Reader } from "../../api/plans";
import { Meter } from "../../components/Meter";
import { type Column, Table } from "../../components/Table";
import { Text } from "../../components/Text";
import { formatCount, formatSeconds, formatShare, plural } from "../../text/numbers";

interface Step {
  title: string;
  note: string;
  /** A stage of the query, as opposed to the steps that every query has. */
  isStage?: boolean;
  lines: number;
  milliseconds?: number;
}

/** How many lines are left after each step, from the stored ones to those that match. */
export function Funnel({ reader, stored }: { reader: Reader; stored: number }) {
  const steps = stepsOf(reader, stored);
  const greatest = Math.max(1, ...steps.map(({ lines }) => lines));
  const columns: Column<Step>[] = [
    {
      title: "Step",
      kind: "wide",
      cell: ({ title, note, isStage }) => (
        <div class={isStage ? "step stage" : "step"}>
          <span>
            <Text value={title.slice(0, 500)} />
          </span>{" "}
          <span class="muted">
            <Text value={note.slice(0, 500)} />
          </span>
        </div>
      ),
    },
    { title: "Lines", kind: "number", cell: ({ lines }) => formatCount(lines) },
    {
      title: "Of the stored",
      // A step that also has lines of other streams or times is no share of the stored ones.
      cell: ({ lines, isStage }) => (
        <div class="funnel-bar row">
          <Meter share={lines / greatest} colour={isStage ? "--bar" : "--accent"} />
          <span class="number muted">{stored > 0 && lines <= stored && formatShare(lines / stored)}</span>
        </div>
      ),
    },
    {
      title: "Time",
      kind: "number",
      cell: ({ milliseconds }) => milliseconds !== undefined && formatSeconds(milliseconds / 1000),
    },
  ];
  return <Table label="Funnel" columns={columns} rows={steps} rowKey={(step) => String(steps.indexOf(step))} />;
}

function stepsOf({ operator, selector, stages, measured }: Reader, stored: number): Step[] {
  const { blocks, lines, times, streams } = measured;
  const reading = ["index", "overlap", "directory", "fetch", "decode"].reduce(
    (sum, step) => sum + (times[step] ?? 0),
    0,
  );
  const places = [
    ...(blocks.of_objects > 0 ? [`${formatCount(blocks.read)} of ${plural(blocks.of_objects, "block")}`] : []),
    ...(measured.chunks_in_memory > 0 ? [`${plural(measured.chunks_in_memory, "chunk")} of memory`] : []),
  ];
  const counted = {
    title: "Counted unread",
    note: "from the objects' directories",
    lines: lines.counted_without_reading,
  };
  const matched = {
    title: "Matched",
    note: lines.repeated > 0 ? `without ${plural(lines.repeated, "repeat")}` : "",
    lines: lines.passed,
  };
  return [
    { title: "Stored", note: `in ${plural(streams, "stream")} of ${selector}`, lines: stored },
    ...(counted.lines > 0 ? [counted] : []),
    {
      title: "Read",
      note: `from ${places.join(" and ") || "nowhere"}${lines.read > stored ? ", which hold other lines too" : ""}`,
      lines: lines.read,
      milliseconds: reading,
    },
    ...stages.map(({ stage, runs, rows_out, milliseconds }) => ({
      title: stage,
      note: runs,
      isStage: true,
      lines: rows_out,
      milliseconds,
    })),
    ...(operator === "neighbours" ? [] : [matched]),
  ];
}
