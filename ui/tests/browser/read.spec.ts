import { details, expectTotal, lines, rows, sampleHour, sampleLines, times } from "../support/explore";
import { expect, expectAccessible, test } from "../support/fixtures";

test("a line opens, filters, gives a column, has context, and leads to its trace", async ({ page, sample }) => {
  await page.goto(sample.page("explore", { q: '"payment timed out"', ...times(sampleHour(sample)) }));
  const failed = sampleLines(sample).filter(({ line }) => line.includes("payment timed out"));
  const newest = failed.at(-1)?.fields ?? {};
  await rows(page).first().click();
  await expect(details(page)).toContainText(String(newest.trace_id));
  await expectAccessible(page);

  await details(page)
    .getByRole("button", { name: String(newest.country), exact: true })
    .click();
  await expectTotal(page, failed.filter(({ fields }) => fields.country === newest.country).length);

  await details(page).getByRole("button", { name: "Show took as a column" }).click();
  await expect(rows(page).first().locator(".line-cell")).toHaveText([String(newest.took)]);

  await details(page).getByRole("button", { name: "Context" }).click();
  const context = page.getByRole("listbox", { name: "Context" });
  await expect(context.getByRole("option", { selected: true })).toBeInViewport();
  await expect(context.getByRole("option", { selected: true })).toContainText(String(newest.trace_id));
  await expect(context).toContainText("request served");
  await expectAccessible(page);

  await details(page).getByRole("button", { name: "Line", exact: true }).click();
  await details(page).getByRole("button", { name: "Follow across services" }).click();
  await expect(rows(page)).toHaveText([/payments.*waiting for a connection/, /shop.*payment timed out/]);
});

test("a line's link opens the same line, among its neighbours", async ({ page, sample, context }) => {
  await page.goto(sample.page("explore", { q: "service:sshd", ...times(sampleHour(sample)) }));
  await lines(page).press("End");
  await expect(rows(page).first()).toHaveAttribute("aria-setsize", "500");
  await lines(page).press("End");
  await lines(page).press("Enter");
  const text = await details(page).locator("pre").innerText();
  await details(page).getByRole("button", { name: "Copy a link to the line" }).click();

  const link = await page.evaluate(() => navigator.clipboard.readText());
  const other = await context.newPage();
  await other.goto(link);
  await expect(details(other).locator("pre")).toHaveText(text);
  await expect(lines(other).getByRole("option", { selected: true })).toContainText(text);
  await expect(lines(other).getByRole("option", { selected: true })).toBeInViewport();
});

test("the keys alone search, move, open, wrap and explain themselves", async ({ page, sample }) => {
  await page.goto(sample.page("explore", { q: "service:shop", ...times(sampleHour(sample)) }));
  await expect(rows(page).first()).toBeVisible();
  await page.keyboard.press("/");
  await page.keyboard.type("inventory\n");
  const failed = sampleLines(sample).filter(({ line }) => line.includes("inventory"));
  const traces = failed.sort((one, other) => other.time - one.time).map(({ fields }) => String(fields.trace_id));
  await expectTotal(page, failed.length);
  for (const key of ["Escape", "j", "j", "j", "k", "Enter"]) await page.keyboard.press(key);
  await expect(details(page)).toContainText(traces[1] ?? "?");
  await page.keyboard.press("j");
  await expect(details(page)).toContainText(traces[2] ?? "?");
  await page.keyboard.press("c");
  await expect(page.getByRole("listbox", { name: "Context" })).toBeVisible();
  await page.keyboard.press("Escape");
  await expect(details(page)).toBeHidden();

  await page.keyboard.press("w");
  await expect.poll(async () => (await rows(page).first().boundingBox())?.height).toBeGreaterThan(80);
  await page.keyboard.press("?");
  await expect(page.getByRole("dialog", { name: "Search and keys" })).toBeVisible();
  await expectAccessible(page);
  await page.keyboard.press("Escape");
  await expect(lines(page)).toBeFocused();
});

test("on a narrow screen the fields and the details are drawers", async ({ page, sample }) => {
  await page.setViewportSize({ width: 800, height: 900 });
  await page.goto(sample.page("explore", { q: "service:audit", ...times(sampleHour(sample)) }));
  await page.getByRole("button", { name: "Fields", exact: true }).click();
  await page.getByRole("button", { name: /^refund / }).click();
  await page.keyboard.press("Escape");
  await expectTotal(page, sampleLines(sample).filter(({ fields }) => fields.action === "refund").length);
  await rows(page).first().click();
  await expect(details(page)).toBeInViewport({ ratio: 1 });
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(800);
});

test("lines of one timestamp keep their order in the list, around a linked match, and live", async ({
  page,
  start,
}) => {
  const server = await start();
  const at = `${Date.now() - 5000}000000`;
  const frames = Array.from({ length: 9 }, (_, index) => `frame${index}`);
  await server.push([{ stream: { service_name: "app" }, values: frames.map((line) => [at, line]) }]);
  await page.goto(server.page("explore", { q: "frame4" }));
  await rows(page).first().click();
  await details(page).getByRole("button", { name: "Context" }).click();
  await page.reload();
  const context = page.getByRole("listbox", { name: "Context" });
  await expect(context.getByRole("option")).toContainText(frames);
  await expect(context.getByRole("option", { selected: true })).toContainText("frame4");

  await page.goto(server.page("explore", { q: "frame" }));
  await expect(rows(page)).toContainText(frames.toReversed());
  await page.getByRole("button", { name: "Live" }).click();
  await server.push([{ stream: { service_name: "app" }, values: [[at, "frame9"]] }]);
  await expect(rows(page)).toContainText(["frame9", ...frames.toReversed()]);
});
