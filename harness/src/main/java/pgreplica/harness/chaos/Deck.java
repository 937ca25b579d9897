package pgreplica.harness.chaos;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;

/** Draws from a list as from a deck of cards: each place comes up before any comes again. */
final class Deck {
    private final Random random;
    private final List<Integer> left = new ArrayList<>();

    Deck(Random random) {
        this.random = random;
    }

    <T> T draw(List<T> cards) {
        if (left.isEmpty()) IntStream.range(0, cards.size()).forEach(left::add);
        return cards.get(left.remove(/* index */ random.nextInt(left.size())));
    }
}
