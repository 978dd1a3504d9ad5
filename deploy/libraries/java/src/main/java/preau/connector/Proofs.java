package preau.connector;

import jakarta.servlet.http.Cookie;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.util.HexFormat;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** Reads the verdicts that gates sign with the portal's secret. */
final class Proofs {
  /** Times are in seconds since 1970. */
  record Proof(long made, long fresh, long kept, String work) {
    boolean isFresh(long now, Boolean atWork) {
      return made <= now && now < fresh && (atWork == null || work.equals(atWork ? "1" : "0"));
    }

    /** Returns whether the user is in although no gate answers. */
    boolean isKept(long now) {
      return made <= now && now < kept;
    }
  }

  final String secret;
  private final String cookie;

  Proofs(String secret) {
    this.secret = secret;
    cookie = "preau-" + sign("cookie").substring(0, 8);
  }

  /** Returns the proof among a request's cookies, or nothing. */
  String in(Cookie[] cookies) {
    for (Cookie one : cookies == null ? new Cookie[0] : cookies) {
      if (one.getName().equals(cookie)) {
        return one.getValue();
      }
    }
    return "";
  }

  /** Returns what a proof says, if it is for this user and session. */
  Proof open(String names, String text) {
    String[] parts = text.split("~", 2);
    if (parts.length < 2
        || !MessageDigest.isEqual(bytes(parts[0]), bytes(sign(names + "~" + parts[1])))) {
      return new Proof(0, 0, 0, "");
    }
    String[] it = parts[1].split("~", -1);
    return new Proof(Long.parseLong(it[0]), Long.parseLong(it[1]), Long.parseLong(it[2]), it[3]);
  }

  private String sign(String text) {
    try {
      Mac mac = Mac.getInstance("HmacSHA256");
      mac.init(new SecretKeySpec(bytes(secret), "HmacSHA256"));
      return HexFormat.of().formatHex(mac.doFinal(bytes(text)));
    } catch (GeneralSecurityException e) {
      throw new AssertionError("every JVM has HMAC", e);
    }
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }
}
