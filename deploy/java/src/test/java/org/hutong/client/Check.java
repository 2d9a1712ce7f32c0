package org.hutong.client;

import java.util.Objects;
import java.util.concurrent.Callable;

/** Assertions, so that the tests need only the JDK. */
final class Check {
    static void equal(String what, Object got, Object want) {
        if (!Objects.equals(got, want)) {
            throw new AssertionError(what + ": got " + got + ", want " + want);
        }
    }

    static <T extends Exception> T fails(String what, Class<T> want, Callable<?> call) {
        try {
            throw new AssertionError(what + ": got " + call.call() + ", want " + want);
        } catch (Exception e) {
            equal(what + " (" + e + ")", e.getClass(), want);
            return want.cast(e);
        }
    }
}
