"""Two timers side by side. Usage: timers.py threads | asyncio"""

import asyncio
import sys
import threading
import time

START = time.monotonic()


def report(name):
    print(f"{name} {time.monotonic() - START:.1f}", flush=True)


def with_threads():
    def repeat(name, count, wait):
        for _ in range(count):
            wait()
            report(name)

    done = threading.Event()
    long = threading.Thread(target=done.wait, args=[100])
    slow = threading.Thread(target=repeat, args=["slow", 3, lambda: done.wait(2.3)])
    long.start()
    slow.start()
    repeat("fast", 7, lambda: time.sleep(1))
    done.set()


async def with_asyncio():
    async def repeat(name, count, wait):
        for _ in range(count):
            await wait()
            report(name)

    done = threading.Event()
    long = asyncio.get_running_loop().run_in_executor(None, done.wait, 100)
    await asyncio.gather(
        repeat("slow", 3, lambda: asyncio.sleep(2.3)),
        repeat("fast", 7, lambda: asyncio.sleep(1)),
    )
    done.set()
    await long


if sys.argv[1] == "threads":
    with_threads()
else:
    asyncio.run(with_asyncio())
