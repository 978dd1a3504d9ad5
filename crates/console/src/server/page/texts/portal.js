// @ts-check
// Texts that replace the usual ones for a lone portal, whose operator knows no pools or regions.

/**
 * @typedef {import('../portal.js').Observer} Observer
 * @typedef {(value: number) => string} Format
 * @typedef {(value: number, one: string, other: string) => string} Count
 * @typedef {{ number: Format, percent: Format, long: Format, count: Count }} Numbers
 * @typedef {Numbers & { hasLimit: (slots: number) => boolean }} Formats
 * @typedef {{ mode: 'paused' | 'closed' | 'draining' | 'frozen', reason: string }} Stopped
 */

const MODES = {
  fr: { paused: 'en pause', closed: 'fermé', draining: 'en cours de fermeture', frozen: 'figé' },
  en: { paused: 'paused', closed: 'closed', draining: 'closing', frozen: 'frozen' },
};

export const fr = (/** @type {Formats} */ f) => ({
  portalName: 'Votre portail',
  lost: ['La console ne répond plus', 'Vérifiez que Préau tourne. Cette page réessaie seule.'],
  full: ['Le portail est complet', 'Chacun entre à son tour, quand une place se libère.'],
  slow_portals: ['Le portail est lent', 'Moins de personnes entrent tant que les pages tardent.'],
  portal_fails: ['Le portail est en panne', 'Démarrez-le, ou corrigez son adresse (upstream).'],
  stopped: (/** @type {Stopped} */ { mode, reason }) => [
    `Le portail est ${MODES.fr[mode]}`, reason && `Message affiché\xa0: «\xa0${reason}\xa0»`,
  ],
  over_capacity: ['Le portail dépasse sa capacité', 'Aucune session n’est encore coupée.'],
  overridden: ['Des limites d’urgence s’appliquent', 'Ensuite, revenez à la normale.'],
  observing: [
    'Préau observe : tout le monde entre',
    'Pour protéger le portail, retirez observe = true, choisissez la capacité, et redémarrez.',
  ],
  capacityEffect: () => [
    'La capacité change tout de suite. Aucune session n’est coupée pour l’instant.',
  ],
  stillStopped: (/** @type {string} */ _, /** @type {Stopped['mode']} */ mode) =>
    `Attention, le portail reste ${MODES.fr[mode]}.`,
  started: 'Démarrage de Préau',
  noHours: 'Aucun horaire : le portail ne ferme jamais de lui-même.',
  cards: {
    title: 'En ce moment',
    lastTitle: 'Derniers chiffres',
    inside: (/** @type {number} */ users, /** @type {number} */ most) => [
      'Sur le portail', f.number(users),
      f.hasLimit(most) ? `pour ${f.count(most, 'place', 'places')}` : 'sans limite',
    ],
    waiting: (/** @type {number} */ users, /** @type {number} */ seconds) => [
      'En attente', f.number(users), `le premier depuis ${f.long(seconds)}`, 'busy',
    ],
    noQueue: ['En attente', '0', 'personne n’attend'],
    observed: (/** @type {Observer} */ it) => [
      'Sur le portail', f.number(it.sessions),
      `au plus ${f.number(it.peak)} en ${f.long(it.observed_s)}`,
    ],
    wouldWait: (/** @type {number} */ users) => [
      'Auraient attendu', f.number(users), 'avec la capacité actuelle',
    ],
    suggested: (/** @type {Observer} */ { suggested_capacity: slots, was_slow: wasSlow }) => [
      'Capacité conseillée', slots ? f.number(slots) : '–',
      wasSlow ? 'le portail a été lent au-delà' : 'le pic plus 20 % ; observez un jour chargé',
    ],
    fast: ['Réponse du portail', 'Rapide', 'les pages arrivent à temps', 'fine'],
    slow: (/** @type {number} */ part) => [
      'Réponse du portail', 'Lente', `${f.percent(part)} des pages tardent ou échouent`, 'busy',
    ],
    down: ['Réponse du portail', 'En panne', 'aucune réponse, ou des erreurs', 'bad'],
    unknown: ['Réponse du portail', '–', 'aucune page demandée en ce moment'],
  },
});

export const en = (/** @type {Formats} */ f) => ({
  portalName: 'Your portal',
  lost: ['The console has stopped answering', 'Check that Préau runs. This page keeps trying.'],
  full: ['The portal is full', 'People enter in turn, as slots become free.'],
  slow_portals: ['The portal is slow', 'Fewer people enter until pages load quickly again.'],
  portal_fails: ['The portal fails', 'Start it, or correct its address (upstream).'],
  stopped: (/** @type {Stopped} */ { mode, reason }) => [
    `The portal is ${MODES.en[mode]}`, reason && `Message to users: “${reason}”`,
  ],
  over_capacity: ['The portal is over its capacity', 'No session is cut for now.'],
  overridden: ['Emergency limits are in force', 'Afterwards, go back to normal.'],
  observing: [
    'Préau observes: everyone gets in',
    'To protect the portal, remove observe = true, choose the capacity, and restart.',
  ],
  capacityEffect: () => ['The capacity changes at once. No session is cut for now.'],
  stillStopped: (/** @type {string} */ _, /** @type {Stopped['mode']} */ mode) =>
    `Beware: the portal is still ${MODES.en[mode]}.`,
  started: 'Préau started',
  noHours: 'No opening hours: the portal never closes by itself.',
  cards: {
    title: 'Right now',
    lastTitle: 'Last figures',
    inside: (/** @type {number} */ users, /** @type {number} */ most) => [
      'On the portal', f.number(users),
      f.hasLimit(most) ? `of ${f.count(most, 'slot', 'slots')}` : 'no limit',
    ],
    waiting: (/** @type {number} */ users, /** @type {number} */ seconds) => [
      'Waiting', f.number(users), `the first has waited ${f.long(seconds)}`, 'busy',
    ],
    noQueue: ['Waiting', '0', 'nobody waits'],
    observed: (/** @type {Observer} */ it) => [
      'On the portal', f.number(it.sessions),
      `at most ${f.number(it.peak)} in ${f.long(it.observed_s)}`,
    ],
    wouldWait: (/** @type {number} */ users) => [
      'Would have waited', f.number(users), 'with the present capacity',
    ],
    suggested: (/** @type {Observer} */ { suggested_capacity: slots, was_slow: wasSlow }) => [
      'Suggested capacity', slots ? f.number(slots) : '–',
      wasSlow ? 'the portal was slow with more' : 'the peak plus 20%; observe a busy day',
    ],
    fast: ['The portal’s answers', 'Fast', 'pages arrive in time', 'fine'],
    slow: (/** @type {number} */ part) => [
      'The portal’s answers', 'Slow', `${f.percent(part)} of the pages are late or fail`, 'busy',
    ],
    down: ['The portal’s answers', 'Down', 'no answer, or errors', 'bad'],
    unknown: ['The portal’s answers', '–', 'no page is being asked for'],
  },
});
