package pgreplica.node.state;

/**
 * The part of a node, by the last word of its package, that alone may set this field of {@link Turn} or call this
 * method. A test checks that.
 */
@interface Owner {
    String value();
}
