package preau.connector;

import java.io.Serializable;

/**
 * A session's last answer. Version 0.2.0 kept it in the session, so it must stay serializable.
 *
 * @param atWork what the call told the gate, or null
 */
record LastAnswer(String key, String token, boolean admitted, long untilMs, Boolean atWork)
    implements Serializable {

  /** Leaves out the token: session managers log and display attributes. */
  @Override
  public String toString() {
    return "LastAnswer[admitted=" + admitted + "]";
  }
}
