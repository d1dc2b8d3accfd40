import "./explain.css";
import { type Answer, rangeParameters } from "../../api/client";
import { fetchTotals, seriesParameters, totalsParameters } from "../../api/metrics";
import { stepFor } from "../../api/periods";
import { fetchPlan, type Plan } from "../../api/plans";
import { Choice } from "../../components/Choice";
import { Empty, Incomplete, Outcome } from "../../components/States";
import { countOf } from "../../language/compile";
import { go, parameter } from "../../state/place";
import { useTask } from "../../state/task";
import { formatSeconds } from "../../text/numbers";
import { toMilliseconds } from "../../text/time";
import { FIRST_PAGE, limited } from "../lines/Pager";
import type { Search } from "../search";
import { Costs } from "./Costs";
import { Funnel } from "./Funnel";

/** With the number of lines that each reader's streams have in its range. */
type Explanation = Plan & { stored: number[] };

const subject = parameter("explain");
const SUBJECTS = { "": "Counting all lines", page: "Fetching the newest" };
const METRIC_POINTS = 240;

/** Runs the search again, and shows what each stage of it had to do. */
export function Explain({ search }: { search: Search }) {
  const isPage = subject.value === "page";
  const task = useTask((signal) => explain(search, isPage, signal), [search, isPage]);
  const plan = task.data.value?.data;
  return (
    <div class="tab-body explain">
      <div class="tab-controls row">
        {!search.isMetric && (
          <Choice
            label="What to explain"
            options={search.arranged ? { ...SUBJECTS, page: "Fetching the list" } : SUBJECTS}
            value={isPage ? "page" : ""}
            onChoose={(explain) => go({ explain })}
          />
        )}
        <span class="grow clip muted tab-aside">
          {plan && `Took ${formatSeconds(plan.milliseconds / 1000)} without the cache`}
          {plan && plan.queue_milliseconds >= 10 && `, after waiting ${formatSeconds(plan.queue_milliseconds / 1000)}`}
        </span>
      </div>
      <Outcome task={task}>
        {({ data: { readers, stored }, warnings }) => (
          <>
            <Incomplete warnings={warnings} onRetry={task.retry} />
            {readers.length === 0 && <Empty title="This query reads no lines" />}
            {readers.map((reader, index) => (
              <div class="explained stack">
                {reader.operator === "neighbours" && <h2>Reading the neighbours</h2>}
                <Funnel reader={reader} stored={stored[index] ?? 0} />
                <Costs reader={reader} />
              </div>
            ))}
          </>
        )}
      </Outcome>
    </div>
  );
}

async function explain(search: Search, isPage: boolean, signal: AbortSignal): Promise<Answer<Explanation>> {
  const plan = await planOf(search, isPage, signal);
  const counts = await Promise.all(
    plan.data.readers.map(({ selector, range: { start, end } }) =>
      fetchTotals(countOf(selector), { start: toMilliseconds(start), end: toMilliseconds(end) }, signal),
    ),
  );
  return {
    data: { ...plan.data, stored: counts.map(({ data }) => data[0]?.value ?? 0) },
    warnings: [plan, ...counts].flatMap(({ warnings }) => warnings),
  };
}

function planOf(
  { logql, arranged, range, isMetric }: Search,
  isPage: boolean,
  signal: AbortSignal,
): Promise<Answer<Plan>> {
  if (isMetric) return fetchPlan("query_range", seriesParameters(logql, range, stepFor(range, METRIC_POINTS)), signal);
  if (!isPage) return fetchPlan("query", totalsParameters(countOf(logql), range), signal);
  return fetchPlan(
    "query_range",
    { query: arranged?.logql ?? logql, ...rangeParameters(range), limit: limited(FIRST_PAGE) },
    signal,
  );
}
