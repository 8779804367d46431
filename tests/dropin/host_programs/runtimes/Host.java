import java.nio.file.Files;
import java.nio.file.Path;

/** Java: the virtual machine handles signals of its own and exits while threads are in native code. */
public final class Host {
    private static final int THREADS = 4;
    private static volatile int events;

    private Host() {}

    /** Calls and dispatches a number of times, with {@link #onEvent} as callback: the failures. */
    private static native int use(int times);

    static void onEvent() {
        events++;
        // Work for the garbage collector, which stops all threads.
        byte[][] garbage = new byte[16][];
        for (int i = 0; i < garbage.length; i++) {
            garbage[i] = new byte[1 << 16];
        }
    }

    private static void check(boolean holds, String what) {
        System.out.println((holds ? "ok " : "not ok ") + what);
    }

    public static void main(String[] arguments) throws Exception {
        System.load(arguments[0]);
        if (arguments.length > 1) {
            for (int i = 0; i < THREADS; i++) {
                new Thread(() -> use(Integer.MAX_VALUE)).start();
            }
            while (events < 10) {
                Thread.sleep(1);
            }
            System.exit(7);
        }
        try (var maps = Files.lines(Path.of("/proc/self/maps"))) {
            String line = maps.filter(text -> text.contains("libvotequorum")).findFirst().get();
            System.err.println("library: " + line.substring(line.indexOf('/')));
        }
        check(use(500) == 0 && events == 500, "calls and callbacks among garbage collections");
        String java = ProcessHandle.current().info().command().get();
        Process exiting = new ProcessBuilder(java, "-cp", System.getProperty("java.class.path"), "Host",
                arguments[0], "exit").inheritIO().start();
        check(exiting.waitFor() == 7, "exit status while threads dispatch");
    }
}
