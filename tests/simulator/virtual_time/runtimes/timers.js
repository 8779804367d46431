// Two timers side by side: one of the event loop, and one of a worker thread.
const { writeSync } = require("fs");
const { Worker, isMainThread, workerData } = require("worker_threads");

const start = isMainThread ? process.hrtime.bigint() : workerData;

function elapsed() {
  return Number(process.hrtime.bigint() - start) / 1e6;
}

function report(name) {
  writeSync(1, `${name} ${(elapsed() / 1000).toFixed(1)}\n`);
}

if (isMainThread) {
  const long = setTimeout(report, 100000, "long");
  let count = 0;
  const fast = setInterval(() => {
    report("fast");
    if (++count === 7) {
      clearInterval(fast);
      clearTimeout(long);
    }
  }, 1000);
  new Worker(__filename, { workerData: start });
} else {
  // The worker's start takes 255 ms if it meets a lock that is taken: Abseil then sleeps to measure rdtsc.
  for (const timeout of [2300 - elapsed(), 2300, 2300]) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, timeout);
    report("slow");
  }
}
