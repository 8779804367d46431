// Two timers side by side: one of the event loop, and one of a worker thread.
const { writeSync } = require("fs");
const { Worker, isMainThread, workerData } = require("worker_threads");

const start = isMainThread ? process.hrtime.bigint() : workerData;

function report(name) {
  writeSync(1, `${name} ${(Number(process.hrtime.bigint() - start) / 1e9).toFixed(1)}\n`);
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
  for (let i = 0; i < 3; i++) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2300);
    report("slow");
  }
}
