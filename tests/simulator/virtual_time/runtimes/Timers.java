import java.util.Locale;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/** Two timers side by side, beside the threads that the virtual machine has by default. */
public class Timers {
    private static final long START = System.nanoTime();

    private static void report(String name) {
        System.out.printf(Locale.ROOT, "%s %.1f%n", name, (System.nanoTime() - START) / 1e9);
    }

    public static void main(String[] arguments) throws InterruptedException {
        ScheduledExecutorService slow = Executors.newScheduledThreadPool(2);
        ScheduledExecutorService later = Executors.newScheduledThreadPool(1);

        later.schedule(() -> report("long"), 100, TimeUnit.SECONDS);
        slow.scheduleWithFixedDelay(() -> report("slow"), 2300, 2300, TimeUnit.MILLISECONDS);
        for (int i = 0; i < 7; i++) {
            Thread.sleep(1000);
            report("fast");
        }
        slow.shutdownNow();
        later.shutdownNow();
    }
}
