import { batch, signal } from "@preact/signals";
import type { Entry } from "../../api/entries";
import { ApiError } from "../../api/errors";
import { type TailEvent, tail } from "../../api/tail";
import { plural } from "../../text/numbers";
import { SECOND, toMilliseconds, toNanoseconds } from "../../text/time";
import type { Search } from "../search";
import { limited } from "./Pager";
import { isEntry, type Row } from "./rows";

const KEPT_ROWS_MAX = 10_000;
const FIRST_ENTRIES = 100;
const RESUMED_ENTRIES = 5000;
/** A tail is resumed this long before its newest entry, for those that came late. */
const OVERLAP = 30 * SECOND;
const SHOW_EVERY = 150;
/** The server says something every 15 seconds. */
const SILENCE_MAX = 45 * SECOND;

/** The lines of a tail, the last to arrive first. It reconnects, repeats nothing, and marks where lines may be missing. */
export class LiveLines {
  readonly rows = signal<readonly Row[]>([]);
  /** The lines that came during a pause. */
  readonly waiting = signal(0);
  readonly state = signal<"connecting" | "live" | "away">("connecting");
  readonly warnings = signal<readonly string[]>([]);
  readonly error = signal<unknown>(undefined);
  /** The last to arrive last, shown or not. */
  private received: Row[] = [];
  private unshown = 0;
  private gaps = 0;
  private isPaused = false;
  private timer: ReturnType<typeof setTimeout> | undefined;

  async follow({ logql, range }: Search, ended: AbortSignal): Promise<void> {
    this.clear();
    let lostAt: number | undefined;
    for (let failures = 0; !ended.aborted; failures++) {
      try {
        await this.listen(logql, range.start, lostAt, ended);
      } catch (error) {
        const isRefusal =
          error instanceof ApiError && error.status >= 400 && error.status < 500 && error.status !== 429;
        if (isRefusal && !ended.aborted) {
          this.error.value = error;
          return;
        }
      }
      if (ended.aborted) return;
      if (this.state.value === "live") [lostAt, failures] = [Date.now(), 0];
      this.state.value = "away";
      await new Promise((resolve) => setTimeout(resolve, Math.min(5 * SECOND, 250 * 2 ** failures)));
    }
  }

  pause(isPaused: boolean): void {
    if (this.isPaused === isPaused) return;
    this.isPaused = isPaused;
    this.show();
  }

  private async listen(logql: string, since: number, lostAt: number | undefined, ended: AbortSignal): Promise<void> {
    const known = this.received.filter(isEntry).sort(byTime);
    const newest = known.at(-1);
    const start = newest ? Math.max(since, Math.min(toMilliseconds(newest.timestamp), lostAt ?? 0) - OVERLAP) : since;
    const limit = limited(lostAt === undefined ? FIRST_ENTRIES : RESUMED_ENTRIES);
    const seen = new Set(known.map(({ cursor }) => cursor));
    const silence = new AbortController();
    let heardAt = Date.now();
    const watch = setInterval(() => Date.now() - heardAt > SILENCE_MAX && silence.abort(), SECOND);
    let past: Entry[] | null = [];
    try {
      for await (const event of tail(logql, toNanoseconds(start), limit, AbortSignal.any([ended, silence.signal]))) {
        if (ended.aborted) return;
        heardAt = Date.now();
        if (event.status === "live" && past) {
          past.sort(byTime);
          if (lostAt !== undefined) this.markReturn(lostAt, past.length >= limit && !seen.has(past[0]?.cursor ?? ""));
          for (const entry of fromOldest(past, known[0])) if (!seen.has(entry.cursor)) this.add(entry);
          past = null;
          this.state.value = "live";
          this.show();
        } else if (event.status !== undefined) this.note(event);
        else if (past) past.push(event);
        else if (!seen.has(event.cursor)) this.add(event);
      }
    } finally {
      clearInterval(watch);
    }
  }

  private note(event: TailEvent): void {
    if (event.status === "warning")
      this.warnings.value = [...new Set([...this.warnings.value, event.warning])].slice(-20);
    if (event.status !== "gap") return;
    const note = `${event.count ? plural(event.count, "line") : "Lines"} came faster than this page could read`;
    this.add({ cursor: `gap-${this.gaps++}`, note, range: rangeOf(event.from, event.to) });
  }

  private markReturn(lostAt: number, isCut: boolean): void {
    const note = isCut
      ? "The connection was lost, and lines of that time are missing here"
      : "The connection was lost; lines of that time were fetched afterwards";
    this.add({ cursor: `gap-${this.gaps++}`, note, range: { start: lostAt, end: Date.now() } });
  }

  private add(row: Row): void {
    this.received.push(row);
    if (isEntry(row)) this.unshown++;
    if (this.received.length >= 2 * KEPT_ROWS_MAX) this.received = this.received.slice(-KEPT_ROWS_MAX);
    this.timer ??= setTimeout(() => this.show(), SHOW_EVERY);
  }

  private show(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    batch(() => {
      if (!this.isPaused || this.rows.value.length === 0) {
        this.rows.value = this.received.slice(-KEPT_ROWS_MAX).reverse();
        this.unshown = 0;
      }
      this.waiting.value = this.unshown;
    });
  }

  private clear(): void {
    this.received = [];
    batch(() => {
      this.rows.value = [];
      this.show();
      this.state.value = "connecting";
      this.warnings.value = [];
      this.error.value = undefined;
    });
  }
}

/** Sorting is stable, so lines of one time stay as they came. */
function byTime(one: Entry, other: Entry): number {
  return Number(BigInt(one.timestamp) - BigInt(other.timestamp));
}

/** Leaves out the entries that precede the oldest one that is known. */
function fromOldest(entries: Entry[], oldest: Entry | undefined): Entry[] {
  if (!oldest) return entries;
  const index = entries.findIndex(({ cursor }) => cursor === oldest.cursor);
  return index >= 0 ? entries.slice(index) : entries.filter((entry) => byTime(entry, oldest) >= 0);
}

function rangeOf(from: string | undefined, to: string | undefined) {
  return from && to ? { start: toMilliseconds(from), end: toMilliseconds(to) + 1 } : undefined;
}
