import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.retry.RetryOneTime;

/**
 * Clients of Apache Curator contend for one {@code InterProcessSemaphoreV2}, or with a limit of 0 for one
 * {@code InterProcessReadWriteLock}. The arguments and the output are those of sharing.cjs; the fourth argument says
 * how many turns include one write.
 */
final class Sharing {
    private record Plan(int limit, int writeEvery, int hold, int pause, int duration) {}

    public static void main(String[] args) throws Exception {
        var numbers = Arrays.stream(args).mapToInt(Integer::parseInt).toArray();
        var plan = new Plan(numbers[2], numbers[3], numbers[4], numbers[5], numbers[6]);
        var connections = new ArrayList<CuratorFramework>();
        for (int client = 0; client < numbers[1]; client++) {
            var connection = CuratorFrameworkFactory.newClient("127.0.0.1:" + numbers[0], new RetryOneTime(100));
            connection.start();
            connection.blockUntilConnected();
            connections.add(connection);
        }
        var start = System.nanoTime();
        var clients = new ArrayList<Callable<List<String>>>();
        for (var connection : connections) {
            var client = clients.size();
            clients.add(() -> takeTurns(connection, client, plan, start));
        }
        var threads = Executors.newFixedThreadPool(clients.size());
        var results = threads.invokeAll(clients);
        threads.shutdown();
        connections.forEach(CuratorFramework::close);
        for (var result : results) {
            result.get().forEach(System.out::println);
        }
    }

    private static List<String> takeTurns(CuratorFramework connection, int client, Plan plan, long start)
            throws Exception {
        var semaphore = new InterProcessSemaphoreV2(connection, "/bench-peer-semaphore", plan.limit);
        var lock = new InterProcessReadWriteLock(connection, "/bench-peer-readers");
        var turns = new ArrayList<String>();
        for (double asked; (asked = since(start)) < plan.duration / 1e3;) {
            var writes = plan.limit == 0 && (client + turns.size()) % plan.writeEvery == 0;
            AutoCloseable held;
            if (plan.limit > 0) {
                held = semaphore.acquire();
            } else {
                InterProcessLock mutex = writes ? lock.writeLock() : lock.readLock();
                mutex.acquire();
                held = mutex::release;
            }
            var granted = since(start);
            Thread.sleep(plan.hold);
            var ended = since(start);
            held.close();
            turns.add(client + " " + writes + " " + asked + " " + granted + " " + ended);
            Thread.sleep(plan.pause);
        }
        return turns;
    }

    private static double since(long start) {
        return (System.nanoTime() - start) / 1e9;
    }
}
