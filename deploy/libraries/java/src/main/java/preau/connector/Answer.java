package preau.connector;

import java.util.OptionalLong;

/**
 * A gate's {@code AcquireResponse}. Times are in seconds.
 *
 * <p>{@code session.proto} describes the fields.
 */
public record Answer(
    boolean admitted,
    String state,
    long askInS,
    OptionalLong leftS,
    OptionalLong ahead,
    OptionalLong waitP50S,
    OptionalLong waitP90S,
    String waitUrl,
    String reason,
    String token) {

  /** Leaves out the token and the waiting page's address, which prove the user's place. */
  @Override
  public String toString() {
    return "Answer[admitted=" + admitted + ", state=" + state + "]";
  }
}
