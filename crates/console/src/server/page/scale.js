// @ts-check
// Round values for the vertical scale of a plot.

const FACTORS = [1, 1.5, 2, 2.5, 3, 4, 5, 6, 8, 10];
// Round durations below an hour, in seconds. Twice each of them is round too.
const STEPS_S = [1, 2, 5, 10, 15, 30, 60, 120, 180, 300, 600, 900, 1_200, 1_800];
const HOUR_S = 3_600;

/**
 * Returns the smallest round whole number that is at least `least`.
 * @param {number} least
 * @returns {number}
 */
export function roundCount(least) {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, least)));
  const steps = FACTORS.map((factor) => factor * power);
  return steps.find((step) => step >= least && Number.isInteger(step)) ?? least;
}

/**
 * Returns the shortest round duration that is at least `least`, in seconds.
 * @type {(least: number) => number}
 */
export const roundSeconds = (least) =>
  STEPS_S.find((step) => step >= least) ?? roundCount(least / HOUR_S) * HOUR_S;
