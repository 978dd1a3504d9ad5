package preau.connector;

/**
 * A gate's answer, and whether the portal should take the user's submissions.
 *
 * @param maySubmit whether the user is in, or has just been
 */
public record Decision(Answer answer, boolean maySubmit) {}
