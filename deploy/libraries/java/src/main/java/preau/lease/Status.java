package preau.lease;

import java.time.Duration;
import java.util.Optional;

/**
 * The state of a holder, for metrics and health checks. Later releases may add components.
 *
 * @param name the holder's name; a default one is empty for the first moments
 * @param slots slots that it may use now
 * @param target its share by the sharing rules
 * @param users users who are in
 * @param refused refused users who still count as demand
 * @param owed slots that the cluster will reclaim
 * @param reclaimIn time until it does
 * @param answerAge time since the last grant; empty before the first
 * @param superseded whether a newer run has its name, so that it admits no user any more
 */
public record Status(String name, long slots, long target, long users, long refused, long owed,
    Optional<Duration> reclaimIn, Optional<Duration> answerAge, boolean superseded) {}
