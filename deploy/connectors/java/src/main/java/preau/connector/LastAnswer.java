package preau.connector;

import java.io.Serializable;

/** What the portal's session keeps. The time is wall-clock time, since servers share sessions. */
record LastAnswer(String key, String token, boolean admitted, long untilMs)
    implements Serializable {

  /** Leaves out the token: session managers log and display attributes. */
  @Override
  public String toString() {
    return "LastAnswer[admitted=" + admitted + "]";
  }
}
