package preau.lease;

import java.time.Duration;
import java.util.Optional;

/**
 * The state of this machine's gate, for metrics and health checks.
 *
 * @param name the name of its lease; empty before the first
 * @param slots slots that it may use now
 * @param target its share by the sharing rules
 * @param users users who are in
 * @param refused users in its queue
 * @param owed slots that the cluster will reclaim
 * @param reclaimIn time until it does
 * @param answerAge time since the cluster's last answer; empty before the first
 * @param superseded whether another gate has its name, so that it admits no user any more
 */
public record Status(String name, long slots, long target, long users, long refused, long owed,
    Optional<Duration> reclaimIn, Optional<Duration> answerAge, boolean superseded) {}
