package org.hutong.client;

import java.io.IOException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;

/**
 * Runs exchanges on daemon threads, because an HttpURLConnection cannot be interrupted. A thread
 * exits after it has been idle for a minute.
 */
final class Workers {
    static final String THREAD_NAME = "hutong-client";

    private final Set<Exchange> running = ConcurrentHashMap.newKeySet();
    private final ExecutorService threads = Executors.newCachedThreadPool(task -> {
        Thread thread = new Thread(task, THREAD_NAME);
        thread.setDaemon(true);
        return thread;
    });

    /** Starts an exchange on a worker thread, which passes the response or error to callback. */
    synchronized void start(Exchange exchange, BiConsumer<Json, IOException> callback) throws IOException {
        if (threads.isShutdown()) {
            throw new IOException("the client is closed");
        }

        running.add(exchange);
        threads.execute(() -> {
            Json response = null;
            IOException error = null;
            try {
                response = exchange.call();
            } catch (IOException e) {
                error = e;
            } catch (RuntimeException e) { // the JDK can throw one after disconnect
                error = new IOException(e);
            }

            running.remove(exchange);
            callback.accept(response, error);
        });
    }

    /** Cancels an exchange without waiting. */
    synchronized void cancel(Exchange exchange) {
        exchange.preventSending();
        if (!threads.isShutdown()) {
            threads.execute(exchange::cancel);
        }
    }

    /** Cancels all exchanges and waits for the threads to exit. */
    void close() throws InterruptedException {
        synchronized (this) {
            running.forEach(this::cancel);
            threads.shutdown();
        }

        threads.awaitTermination(2L * Exchange.READ_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
    }
}
