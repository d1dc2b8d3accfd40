// Runs the module in its argument for node.rs. Each line of input calls one of its exports: ["name", argument, …].
// Each line of output is {"value": …} or {"error": "…"}. It ends with its input, and so with the test.
const { Console } = require('node:console');
const readline = require('node:readline');

const PATIENCE_MS = 60_000;

globalThis.console = new Console(process.stderr);
const program = require(process.argv[2]);

async function call(name, ...values) {
  const late = new Promise((_, reject) => setTimeout(reject, PATIENCE_MS, new Error(`gave up waiting for ${name}`)).unref());
  try {
    return { value: (await Promise.race([program[name](...values), late])) ?? null };
  } catch (error) {
    return { error: error.stack };
  }
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    process.stdout.write(`${JSON.stringify(await call(...JSON.parse(line)))}\n`);
  }
  await call('stop');
  process.exit();
}

main();
