package pgreplica.jdbc;

/**
 * Methods of pools and frameworks that tidy up after a transaction. None of them calls the application's callbacks.
 * Looking at the stack is slow, so only a lost connection does it.
 */
enum Caller {
    /** Unless this fails, Spring tells its listeners that the transaction was rolled back. */
    SPRING_ROLLBACK("org.springframework.jdbc.datasource.DataSourceTransactionManager", "doRollback"),
    /** This closes the pool's connection, and only logs an error. */
    SPRING_RELEASE("org.springframework.jdbc.datasource.DataSourceUtils", "releaseConnection"),
    /** This comes just before Hibernate closes the pool's connection, and only logs an error. */
    HIBERNATE_RELEASE("org.hibernate.engine.jdbc.spi.SqlExceptionHelper", "handleAndClearWarnings"),
    /** This takes the connection back. It passes an error on to its caller, and without one it keeps the connection. */
    HIKARI_CLOSE("com.zaxxer.hikari.pool.ProxyConnection", "close");

    private final String type;
    private final String method;

    Caller(String type, String method) {
        this.type = type;
        this.method = method;
    }

    boolean isCalling() {
        return StackWalker.getInstance().walk(frames -> frames
                .anyMatch(frame -> frame.getClassName().equals(type) && frame.getMethodName().equals(method)));
    }
}
