import java.io.OutputStream;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.retry.RetryOneTime;

/** Apache Curator's {@code LeaderLatch}. */
final class Latch {
    private static final int BUSY = 75;
    private static final String ID = "them";

    public static void main(String[] args) throws Exception {
        var millis = Integer.parseInt(args[2]) * 1000;
        var place = "127.0.0.1:" + args[0];
        var client = CuratorFrameworkFactory.newClient(place, millis, millis, new RetryOneTime(100));
        client.start();
        var latch = new LeaderLatch(client, args[1], ID);
        latch.start();
        var elected = args[3].equals("wait") || isFirst(latch);
        if (elected) {
            latch.await();
            System.out.println("held");
            System.in.transferTo(OutputStream.nullOutputStream());
        }
        latch.close();
        client.close();
        System.exit(elected ? 0 : BUSY);
    }

    /** It cannot but wait. Whether it is the one who is waited for. */
    private static boolean isFirst(LeaderLatch latch) throws Exception {
        while (true) {
            var leader = latch.getLeader();
            if (leader.isLeader()) {
                return leader.getId().equals(ID);
            }
            Thread.sleep(10);
        }
    }
}
