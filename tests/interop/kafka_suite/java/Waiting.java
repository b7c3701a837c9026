package moldau.suite;

import java.io.IOException;
import java.util.concurrent.TimeUnit;

/** Polls a node until it gives the expected response. */
public final class Waiting {
    static final int TIMEOUT_SECONDS = 120;

    public interface Condition {
        boolean holds() throws IOException;
    }

    public static void until(String description, Condition condition) {
        until(description, TimeUnit.SECONDS.toMillis(TIMEOUT_SECONDS), condition);
    }

    /** A failed connection counts as "not yet". */
    public static void until(String description, long timeoutMs, Condition condition) {
        long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
        IOException lastError = null;
        while (System.nanoTime() < deadline) {
            try {
                if (condition.holds()) {
                    return;
                }
            } catch (IOException error) {
                lastError = error;
            }
            try {
                Thread.sleep(50);
            } catch (InterruptedException interrupt) {
                throw new IllegalStateException("Interrupted while waiting until " + description, interrupt);
            }
        }
        throw new IllegalStateException("Timeout while waiting until " + description, lastError);
    }
}
