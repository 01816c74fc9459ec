import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CyclicBarrier;
import java.util.stream.IntStream;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryOneTime;

/** Eight clients of Apache Curator's {@code InterProcessMutex} take turns at one lock. Prints as contest.py does. */
final class Contest {
    private static final int CLIENTS = 8;
    private static final long SECONDS = 5;
    /** Before those that count, for the compiler. */
    private static final long SECONDS_TO_SETTLE = 5;

    private record Turn(int who, long waited) {}

    public static void main(String[] args) throws Exception {
        var start = new CyclicBarrier(CLIENTS);
        var threads = new ArrayList<Thread>();
        var turns = Collections.synchronizedList(new ArrayList<Turn>());
        for (int number = 0; number < CLIENTS; number++) {
            var who = number;
            threads.add(new Thread(() -> takeTurns("127.0.0.1:" + args[0], start, who, turns)));
        }
        threads.forEach(Thread::start);
        for (var thread : threads) {
            thread.join();
        }
        var every = IntStream.range(1, turns.size()).filter(at -> turns.get(at).who != turns.get(at - 1).who)
                .mapToLong(at -> turns.get(at).waited).sorted().toArray();
        var counts = IntStream.range(0, CLIENTS)
                .mapToLong(who -> turns.stream().filter(turn -> turn.who == who).count()).summaryStatistics();
        System.out.println(every.length / (double) SECONDS + " " + every[every.length / 2] / 1e3 + " "
                + every[every.length * 99 / 100] / 1e3 + " " + counts.getMax() / (double) Math.max(counts.getMin(), 1));
    }

    private static void takeTurns(String place, CyclicBarrier start, int who, List<Turn> turns) {
        try (var client = CuratorFrameworkFactory.newClient(place, new RetryOneTime(100))) {
            client.start();
            var lock = new InterProcessMutex(client, "/bench-peer");
            lock.acquire();
            lock.release();
            start.await();
            var begin = System.nanoTime() + SECONDS_TO_SETTLE * 1_000_000_000;
            var end = begin + SECONDS * 1_000_000_000;
            for (long asked; (asked = System.nanoTime()) < end;) {
                lock.acquire();
                var granted = System.nanoTime();
                if (begin <= granted && granted < end) {
                    turns.add(new Turn(who, granted - asked));
                }
                lock.release();
            }
        } catch (Exception failed) {
            throw new IllegalStateException(failed);
        }
    }
}
