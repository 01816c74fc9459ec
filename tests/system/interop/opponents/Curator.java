import java.io.OutputStream;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.retry.RetryOneTime;

/** Apache Curator's {@code InterProcessMutex}, or with -Drw=true its read-write lock. */
final class Curator {
    private static final int BUSY = 75;

    public static void main(String[] args) throws Exception {
        var millis = Integer.parseInt(args[2]) * 1000;
        var place = "127.0.0.1:" + args[0];
        var client = CuratorFrameworkFactory.newClient(place, millis, millis, new RetryOneTime(100));
        client.start();
        InterProcessMutex lock = new InterProcessMutex(client, args[1]);
        if (Boolean.getBoolean("rw")) {
            var both = new InterProcessReadWriteLock(client, args[1]);
            lock = args[4].equals("read") ? both.readLock() : both.writeLock();
        }
        if (args[3].equals("wait")) {
            lock.acquire();
        } else if (!lock.acquire(0, TimeUnit.MILLISECONDS)) {
            System.exit(BUSY);
        }
        System.out.println("held");
        System.in.transferTo(OutputStream.nullOutputStream());
        lock.release();
        client.close();
    }
}
