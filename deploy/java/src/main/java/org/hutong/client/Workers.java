package org.hutong.client;

import java.io.IOException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;

/**
 * Runs exchanges on daemon threads, because a HttpURLConnection cannot be interrupted. A thread
 * ends after an idle minute.
 */
final class Workers {
    static final String THREAD_NAME = "hutong-client";

    private final Set<Exchange> running = ConcurrentHashMap.newKeySet();
    private final ExecutorService threads = Executors.newCachedThreadPool(task -> {
        Thread thread = new Thread(task, THREAD_NAME);
        thread.setDaemon(true);
        return thread;
    });

    /** Starts an exchange. Another thread then gives done either the response or the error. */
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
            } catch (RuntimeException e) { // such as the JDK's after disconnect
                error = new IOException(e);
            }

            running.remove(exchange);
            callback.accept(response, error);
        });
    }

    /** Ends an exchange without waiting. */
    synchronized void cancel(Exchange exchange) {
        exchange.preventSending();
        if (!threads.isShutdown()) {
            threads.execute(exchange::cancel);
        }
    }

    /** Ends all exchanges and waits for the threads. */
    void close() throws InterruptedException {
        synchronized (this) {
            running.forEach(this::cancel);
            threads.shutdown();
        }

        threads.awaitTermination(2L * Exchange.READ_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
    }
}
