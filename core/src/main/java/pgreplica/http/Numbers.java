package pgreplica.http;

/** Numbers and moments as text, without the parts of Java's library that the C build lacks. */
final class Numbers {
    private static final long MILLIS_A_DAY = 86_400_000;
    private static final long DAYS_IN_400_YEARS = 146_097;

    private Numbers() {}

    /** How many digits follow each other from this place on. */
    static int digits(String text, int from) {
        int end = from;
        while (end < text.length() && text.charAt(end) >= '0' && text.charAt(end) <= '9') end++;
        return end - from;
    }

    /** The number that the text begins with; 0 if there is none. */
    static long leading(String text) {
        int digits = Math.min(digits(text, 0), 18);
        return digits == 0 ? 0 : Long.parseLong(text.substring(0, digits));
    }

    static String unsigned(long value) {
        long tens = (value >>> 1) / 5;
        return value >= 0 ? Long.toString(value) : Long.toString(tens) + (value - tens * 10);
    }

    /** 1500 is "1.500". */
    static String seconds(long millis) {
        return millis / 1000 + "." + padded(millis % 1000, 3);
    }

    /** 1500 is "1.5", and 2000 is "2". */
    static String shortSeconds(long millis) {
        var text = seconds(millis);
        while (text.endsWith("0")) text = text.substring(0, text.length() - 1);
        return text.endsWith(".") ? text.substring(0, text.length() - 1) : text;
    }

    /** Milliseconds since 1970 in the form of ISO 8601, in UTC. */
    static String moment(long millis) {
        long days = millis / MILLIS_A_DAY;
        long year = 1970 + days / DAYS_IN_400_YEARS * 400;
        int month = 1;
        days %= DAYS_IN_400_YEARS;
        while (days >= daysIn(year, month)) {
            days -= daysIn(year, month);
            if (month == 12) year++;
            month = month % 12 + 1;
        }
        return year + "-" + padded(month, 2) + "-" + padded(days + 1, 2) + "T" + padded(millis / 3_600_000 % 24, 2)
                + ":" + padded(millis / 60_000 % 60, 2) + ":" + padded(millis / 1000 % 60, 2) + "."
                + padded(millis % 1000, 3) + "Z";
    }

    private static int daysIn(long year, int month) {
        return switch (month) {
            case 2 -> year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28;
            case 4, 6, 9, 11 -> 30;
            default -> 31;
        };
    }

    private static String padded(long number, int width) {
        var digits = Long.toString(number);
        return "0".repeat(Math.max(0, width - digits.length())) + digits;
    }
}
