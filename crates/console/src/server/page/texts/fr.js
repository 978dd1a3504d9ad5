// Textes de la console. Les phrases sont courtes, car on les lit à 8 h 55. « Place » veut dire une session possible.
export const name = 'Français';
export const locale = 'fr-FR';

export const texts = (f) => {
  const people = (n) => f.count(n, 'personne', 'personnes');
  const wait = (n) => f.count(n, 'personne attend', 'personnes attendent');
  const sessions = (n) => f.count(n, 'session', 'sessions');
  const slots = (n) => f.count(n, 'place', 'places');
  const regions = (n) => f.count(n, 'région', 'régions');
  // « Normandie, Corse et 4 autres ».
  const some = (names) => (names.length > 4 ? f.list([...names.slice(0, 3), `${names.length - 3} autres`]) : f.list(names));
  const modes = { paused: 'en pause', closed: 'fermée', draining: 'en cours de fermeture', frozen: 'figée', open: 'ouverte' };
  const pools = { paused: 'en pause', closed: 'fermé', draining: 'en cours de fermeture', frozen: 'figé', open: 'ouvert' };
  // Les mêmes noms que dans `words/language.rs`.
  const classes = new Map(Object.entries({
    everyone: 'tout le monde', teachers: 'enseignants', pupils: 'élèves', candidates: 'candidats',
    exam: 'candidats aux examens', exams: 'candidats aux examens',
    ecoles: 'écoles', colleges: 'collèges', lycees: 'lycées', lessons: 'cours',
  }));
  const className = (name) => (name.endsWith(' (with code)')
    ? `${className(name.slice(0, name.lastIndexOf(' (')))} (avec code)` : classes.get(name) ?? name);
  const cause = 'Si aucune autre ligne n’en donne la cause, lisez le journal des salles d’attente.';
  const symptom = (what, advice = cause) => ({ region }, named) => [
    `${named(region)} : ${what}`, advice,
  ];
  const ofHolders = (what, advice) => ({ region, gates }, named) => [
    `${named(region)} : ${what} ${some(gates)}`, advice,
  ];
  const ofGates = (what) => ({ region, gates, text }, named) => [
    `${named(region)} : ${what} sur ${some(gates)}`,
    `Message de la salle d’attente, en anglais : « ${text} »`,
  ];
  const reasons = {
    mode: 'Les entrées sont fermées, en pause ou figées.',
    ceiling: 'Le plafond est atteint.',
    portal: 'La limite du portail est atteinte.',
    rate: 'La limite d’entrées par minute est atteinte.',
    pool: 'Le pool est complet.',
    host: 'Son hébergement est plein.',
  };
  const why = ({ reason, owed_by: by, owed_until_unix_s: until }, named) => (by
    ? `${named(by)} doit rendre des places${f.deadline(until, ', au plus tard à ')}.`
    : reasons[reason] ?? reason);
  return {
    f,
    languages: 'Langue',
    country: 'Toute la France',
    wholePool: (pool) => `Tout le pool ${pool}`,
    regions: 'Régions',
    pools: 'Pools',
    hosts: 'Hébergements',
    hostName: (name) => `hébergement ${name}`,
    hostText: (used, regions) => `Places prises : ${used}. Pour ${regions}.`,
    servers: 'Nœuds',
    demo: (speed, scale) => `Démonstration : la matinée du 6 avril 2021, ${speed} fois plus vite, avec ${f.number(scale)} fois moins d’élèves`,
    noSecret: [
      'Cette adresse est incomplète',
      'Ouvrez l’adresse que Préau a affichée, jusqu’à son dernier caractère.',
    ],
    lost: [
      'La console ne répond plus',
      'Si cela dure, relancez la commande preau console, puis ouvrez la nouvelle adresse. '
        + 'Les nœuds et les portails n’ont pas besoin d’elle.',
    ],
    no_news: ['Pas de chiffres récents', 'Les nœuds tardent à répondre. La console continue de les interroger.'],
    age: (time, seconds) => `Chiffres de ${time}, il y a ${f.real(seconds)}`,
    ageUnknown: 'Chiffres d’une heure inconnue',
    stale: (age) => `Périmé. ${age}.`,
    leasesEnd: (time, seconds) =>
      `Sans les nœuds, les sessions commencent à se terminer à ${time}, dans ${f.real(seconds)}.`,
    leasesEnded: (time) =>
      `Sans les nœuds, les sessions se terminent depuis ${time}. Seules les réserves restent.`,
    leasesLast: (seconds) =>
      `Sans les nœuds, les sessions commencent à se terminer ${f.real(seconds)} après le début de la panne.`,

    // Ce qui ne va pas : [en une phrase, quoi faire ou savoir].
    fine: ['Tout va bien : personne n’attend', ''],
    unreachable: () => [
      'AUCUN NŒUD NE RÉPOND',
      'Vérifiez votre réseau et l’option --nodes. La commande preau status donne le détail.',
    ],
    no_cluster: () => ['Les nœuds ne forment pas encore de cluster', ''],
    no_majority: ({ answering, voters, needed }) => [
      `PAS DE MAJORITÉ : ${answering} ${
        answering > 1 ? 'nœuds répondent' : 'nœud répond'} sur ${voters}, il en faut ${needed}`,
      'Démarrez les autres, ou réparez leur réseau. '
        + 'D’ici là, aucun portail n’obtient de nouvelles places, et aucun changement n’est possible.',
    ],
    no_leader: () => [
      'PAS DE NŒUD PRINCIPAL : les nœuds en élisent un',
      'Cela prend quelques secondes. Si cela dure, vérifiez le réseau entre les nœuds.',
    ],
    node_down: ({ node, left }) => [
      `Le nœud ${node} ne répond pas`,
      left === null ? '' : left
        ? `Tout continue. ${
          f.count(left, 'autre nœud peut', 'autres nœuds peuvent')} encore tomber en panne.`
        : 'Tout continue, mais une panne de plus arrêterait le partage. Redémarrez-le vite.',
    ],
    node_behind: ({ node, lag }) => [
      `Le nœud ${node} est en retard`,
      `Il lui manque ${f.count(lag, 'entrée', 'entrées')}.`,
    ],
    full: ({ regions: full }, named) => {
      const waiting = full.reduce((sum, region) => sum + region.waiting, 0);
      const longest = Math.max(...full.map((region) => region.longest_wait_s));
      const who = `${wait(waiting)}, ${waiting > 1 ? 'la première ' : ''}depuis ${f.long(longest)}`;
      return full.length === 1
        ? [`${named(full[0].region)} : complet. ${who}`, 'Chacun entre à son tour, quand une place se libère.']
        : [`${regions(full.length)} au complet : ${who}`, `Surtout ${some(full.map((region) => named(region.region)))}. Chacun entre à son tour.`];
    },
    paced: ({ region, waiting, rate }, named) => [
      `${named(region)} : ${wait(waiting)}, le portail se remplit peu à peu`,
      `Il reste des places, mais la limite est de ${people(rate)} par minute.`,
    ],
    no_slot: ({ regions: [{ region, waiting, shortage }] }, named) => [
      `${named(region)} : aucune place. ${wait(waiting)}`, why(shortage, named),
    ],
    class_slots: ({ regions: booked, slots: count }, named) => [
      `${some(booked.map((it) => named(it.region)))} : ${
        f.count(count, 'place reste libre', 'places restent libres')} pour une réservation`,
      'Elles servent à tous quand la réservation prend fin.',
    ],
    ask: ({ role, region }, named) => {
      const whose = region ? `de ${named(region)}` : 'national';
      const other = role === 'admin' ? '' : ` ou à un opérateur ${whose}`;
      return `Votre rôle ne le permet pas : demandez à un administrateur${other}.`;
    },
    short: ({ regions: short, slots: count }, named) => [
      `${some(short.map((it) => named(it.region)))} : il manque ${slots(count)}`,
      why(short[0].shortage, named),
    ],
    below_guarantee: symptom(
      'des personnes attendent des places garanties',
      'D’autres régions les ont empruntées. preau doctor indique quoi faire.',
    ),
    slow_portals: ({ regions: slow }, named) => [
      slow.length === 1
        ? `${named(slow[0].region)} : le portail est lent, ${
          slow[0].usable_percent} % des places sont utilisables`
        : `Les portails de ${regions(slow.length)} sont lents`,
      `${slow.length === 1 ? '' : `Surtout ${some(slow.map((region) => named(region.region)))}. `}Moins de personnes entrent tant que les pages tardent.`,
    ],
    stopped: ({ pool, mode, regions: stopped, waiting, reason }, named) => [
      `${stopped.length
        ? `${some(stopped.map(named))} : ${stopped.length > 1 ? 'entrées arrêtées' : modes[mode]}`
        : `Toutes les entrées sont arrêtées : le pool ${pool} est ${pools[mode]}`}${
        waiting ? `. ${wait(waiting)}` : ''}`,
      reason ? `Message affiché : « ${reason} »` : '',
    ],
    over_capacity: ({ pool, over_by }) => [
      `Le pool ${pool} dépasse sa capacité de ${slots(over_by)}`,
      'Elles se libèrent quand les sessions se terminent.',
    ],
    overridden: ({ pool, regions: names }, named) => [
      `Des limites d’urgence s’appliquent : ${names.length ? f.list(names.map(named)) : pool}`,
      'Une fois l’urgence passée, revenez aux valeurs habituelles.',
    ],
    school_calendar_ends: ({ last_day: day }) => [
      `Le calendrier scolaire s’arrête au ${f.date(day)}`,
      'Ensuite, tout jour de semaine compte comme jour de classe. Ajoutez l’année suivante.',
    ],
    certificate_expires: ({ node, days }) => [
      days < 0
        ? `Le certificat du nœud ${node} a expiré`
        : `Le certificat du nœud ${node} expire dans ${f.count(days, 'jour', 'jours')}`,
      'Remplacez ses fichiers. Il n’y a rien à redémarrer.',
    ],
    no_admission: symptom('on attend, et personne n’entre'),
    idle_slots: symptom('des places restent vides malgré l’attente'),
    seated_refused: symptom('des personnes déjà entrées sont refusées'),
    places_lost: symptom('des personnes perdent leur tour'),
    newcomers_lost: symptom(
      'des personnes n’entrent pas dans la file', 'preau doctor --url trouve l’étape en cause.',
    ),
    portal_fails: symptom('le portail est en panne', 'Appelez ses exploitants.'),
    no_answer: ofHolders(
      'aucune réponse ne parvient à', 'Vérifiez son réseau. Ses sessions finissent avec son bail.',
    ),
    holder_silent: ofHolders(
      'aucun renouvellement de', 'La commande preau doctor dit que faire.',
    ),
    holder_revoked: ofHolders(
      'rôle retiré à', 'Sans ce rôle, ses sessions finissent avec son bail.',
    ),
    above_target: ofHolders(
      'trop de places gardées par', 'Sauf si ses sessions sont longues, appelez ses exploitants.',
    ),
    revocation_missing: [
      'Un nœud accepte encore un certificat révoqué', 'Copiez crl.pem sur ce nœud.',
    ],
    node_certificate: [
      'Le certificat d’un nœud ne convient pas', 'La commande preau doctor dit pourquoi.',
    ],
    caller_certificate: ({ gates }) => [
      `Le certificat de ${some(gates)} est à renouveler`, 'La commande preau doctor dit comment.',
    ],
    history_incomplete: [
      'Les bilans perdent des relevés', 'La commande preau doctor dit pourquoi.',
    ],
    regions_left_out: [
      'Des régions n’ont ni métriques ni alertes', 'La commande preau doctor dit lesquelles.',
    ],
    gate_error: ofGates('une panne'),
    gate_warning: ofGates('un point à vérifier'),
    observing: ({ region, gate, sessions: open }, named) => [
      `${named(region)} : ${gate} ne fait qu’observer, et compte ${sessions(open)}`,
      'Tout le monde y entre, même pendant une pause.',
    ],
    no_budget: ['Les nœuds fonctionnent, mais n’ont pas de budget', 'Chargez-le avec preau apply.'],
    no_gates: [
      'Les nœuds fonctionnent, mais aucune salle d’attente n’a de bail',
      'Démarrez-en une devant chaque portail.',
    ],
    not_checked: [
      'Le nœud qui dirige n’a pas vérifié les salles d’attente', 'Lancez preau doctor.',
    ],
    no_commit: ({ leader }) => [
      `AUCUN CHANGEMENT POSSIBLE : le nœud ${leader} dirige, mais n’enregistre rien`,
      'Vérifiez les disques et le réseau. Si ce nœud est bloqué, redémarrez-le.',
    ],
    gate_silent: ({ gate, region, silent_s }, named) => [
      `${named(region)} : la salle d’attente ${gate} est muette depuis ${f.real(silent_s)}`,
      'Démarrez-la, ou réparez son réseau. Ne libérez ses places que si elle est bien arrêtée.',
    ],
    gates_missing: ({ region, reporting, expected }, named) => [
      `${named(region)} : ${
        f.count(reporting, 'salle d’attente répond', 'salles d’attente répondent')
      } sur ${expected}`,
      'Démarrez les autres.',
    ],
    slots_stuck: ({ holder, slots: stuck, free_in_s, restarted }) => [
      `Des baux abandonnés de ${holder} retiennent ${slots(stuck)}`,
      `Ils expirent dans ${f.real(free_in_s)}.${restarted ? ''
        : ' Ne les libérez plus tôt que si aucune salle d’attente ne s’en sert.'}`,
    ],
    node_moved: ({ node, from, to }) => [
      `Le nœud ${node} a changé d’adresse`,
      `Il est passé de ${from} à ${to}.`,
    ],
    node_cut_off: ({ node }) => [
      `Le nœud ${node} ne répond pas au nœud principal`, 'Vérifiez son réseau.',
    ],
    node_stalled: ({ node }) => [`Le nœud ${node} n’avance plus`, 'Vérifiez son disque.'],
    other_cluster: ({ address }) => [
      `Le nœud à l’adresse ${address} appartient à un autre cluster`,
      'Les deux clusters peuvent distribuer des places. La commande preau doctor dit quoi faire.',
    ],
    claimed: ({ node }) => [
      `Un autre cluster a un membre à l’adresse du nœud ${node}`,
      'Les deux clusters peuvent distribuer des places. La commande preau doctor dit quoi faire.',
    ],
    state_differs: ({ node }) => [
      `L’état du nœud ${node} diffère de celui du nœud principal`,
      'Le nœud fautif s’arrête tout seul. Relancez-le avec un nouveau numéro, sans données.',
    ],
    data_rolled_back: ({ node }) => [
      `Le nœud ${node} a démarré avec des données plus anciennes que les siennes`,
      'Il se remet à jour tout seul. Si personne n’a restauré de copie, méfiez-vous du disque.',
    ],
    disk_slow: ({ node, sync_ms }) => [
      `Le disque du nœud ${node} est lent`,
      `Une écriture prend ${f.number(sync_ms)} ms.`,
    ],
    clock_wrong: ({ node, ahead_ms }) => [
      `L’horloge ${node ? `du nœud ${node}` : 'de cette machine'} est décalée de ${
        f.real(Math.abs(ahead_ms) / 1000)}`,
      'Le calendrier a besoin de l’heure juste.',
    ],
    mixed_releases: ['Les nœuds ont des versions différentes', 'Terminez la mise à jour.'],
    class_paused: ({ pool, region, class: name }, named) => [
      `${region ? named(region) : pool} : la classe « ${className(name)} » est en pause`, '',
    ],
    command: 'Commande :',
    gates: (all, shown) =>
      `Salles d’attente${shown < all ? ` (${shown} sur ${f.number(all)})` : ''}`,
    gateColumns: ['Nom', 'Région', 'État', 'Sessions', 'En attente', 'Version'],
    clusterVersion: (version, reasons) => `Version du cluster : ${version}${
      reasons.length ? `, retenue parce que ${reasons.join(', et que ')}` : ''}.`,
    holdback: ({ node, release, is_by_setting }) => {
      if (!release) return `le nœud ${node} ne répond pas`;
      const why = is_by_setting ? 'a fixé max_cluster_version' : `est en ${release}`;
      return `le nœud ${node} ${why}`;
    },
    reports: 'répond',
    silent: (seconds) => `muette depuis ${f.real(seconds)}`,
    inPool: (pool, title) => `${pool} : ${title}`,

    // Une région sur la carte.
    mode: (mode) => ({ paused: 'En pause', closed: 'Fermée', draining: 'Se ferme', frozen: 'Figée' })[mode],
    waiting: (n) => `${f.compact(n)} en file`,
    since: (seconds) => `depuis ${f.short(seconds)}`,
    borrows: (n) => `emprunte ${f.compact(n)}`,
    lent: 'Places prêtées',
    lends: (n) => `prête ${f.compact(n)}`,
    used: (used, capacity) => (f.hasLimit(capacity)
      ? `${sessions(used)} sur ${f.number(capacity)}` : `${sessions(used)}, sans limite`),

    // La région choisie.
    borrowsText: (n) => `Emprunte ${slots(n)} aux autres régions.`,
    bookedText: (n) => `${f.count(n, 'place est réservée', 'places sont réservées')}.`,
    classBooking: (it, users) => (it.has_begun
      ? `Réservation « ${it.booking} » (${users}) : ${
        f.count(it.used, 'place utilisée', 'places utilisées')} sur ${f.number(it.slots)}.`
      : `Réservation « ${it.booking} » (${users}) : ${slots(it.slots)} dès ${
        f.time(it.begins_unix_s * 1000)}.`),
    forLessons: (n) => `Garde ${slots(n)} pour les cours.`,
    unlentText: (n) => `Garde toujours ${slots(n)}.`,
    lacks: (n) => `il manque ${f.compact(n)}`,
    shortText: (it, named) => `Il manque ${slots(it.slots)}. ${why(it, named)}`,
    bindingText: ({ layer, lift }) => `Cette limite ${{
      budget: 'est celle du budget',
      calendar: 'vient du calendrier',
      signal: 'vient d’un signal',
      by_hand: 'a été fixée à la main',
      override: 'a été fixée pour une urgence',
    }[layer]}. Pour la lever : ${lift}`,
    rateText: (n) => `Fait entrer au plus ${people(n)} par minute.`,
    lendsText: (n) => `Prête ${slots(n)} aux autres régions.`,
    classMode: (users, where, mode, early) =>
      `Classe « ${users} » ${modes[mode]}${where && ` (${where})`}${
        early ? ` : ${wait(early)} l’ouverture` : ''}.`,
    estimate: (range) => `Attente pour qui arrive maintenant : ${range}.`,
    inUse: 'Sessions ouvertes',
    ofCapacity: (used, capacity) => (f.hasLimit(capacity) ? `${f.number(used)} sur ${f.number(capacity)}` : `${f.number(used)}, sans limite`),
    ofNominal: (used, nominal) => `${f.number(used)}, pour ${f.number(nominal)} garanties`,
    capacityLine: 'capacité',
    nominalLine: 'part garantie',
    plot: (title, value, top) => `${title} : ${value}. Échelle de 0 à ${top}.`,
    people: 'Personnes qui attendent',
    longest: 'Plus longue attente',
    at: (time) => `à ${time}`,

    // Le calendrier. Les événements passés arrivent du serveur déjà rédigés.
    planned: ({ mode, slots: capacity }, where) => {
      const changes = { open: 'ouverture', paused: 'mise en pause', closed: 'fermeture' };
      if (mode) return `${where} : ${changes[mode]}`;
      return `la capacité devient ${f.hasLimit(capacity) ? `de ${slots(capacity)}` : 'illimitée'}`;
    },
    className,
    quoted: (text) => `« ${text} »`,
    where: (names) => (names.length > 3 ? regions(names.length) : f.list(names)),
    week: 'La semaine à venir',
    lessons: 'Cours et réservations de la semaine à venir',
    lessonFilter: 'Filtrer par nom',
    lessonCount: (shown, all) => (shown < all ? `Les ${shown} premiers sur ${f.number(all)}.` : `${f.number(all)} en tout.`),
    lessonsUnknown: 'Les nœuds n’ont pas envoyé cette liste.',
    lessonColumns: ['Début, heure locale', 'Nom', 'Région', 'Places'],
    inZone: (names, zone) => `${names} (fuseau ${zone})`,
    noChange: 'aucun changement',
    weekActions: {
      open: 'ouverture', close: 'fermeture', pause: 'pause', resume: 'reprise',
      capacity: 'capacité', booking: 'réservation', booking_ends: 'fin de réservation',
      closure_ends: 'fin de fermeture', opening_ends: 'fin d’ouverture', pause_ends: 'fin de pause',
      capacity_ends: 'capacité habituelle',
    },
    overrideEnds: (time, seconds) => `Retour à la normale à ${time}, dans ${f.long(seconds)}.`,
    byCalendar: 'calendrier',
    next: (time, what) => `À ${time}, ${what}.`,

    // Les nœuds.
    columns: ['Nœud', 'Rôle', 'Retard', 'Version', 'Disque'],
    roles: {
      leader: 'principal', follower: 'secondaire', candidate: 'candidat', learner: 'sans vote',
      uninitialized: 'sans cluster', unreachable: 'ne répond pas', 'other cluster': 'autre cluster',
    },
    upToDate: 'à jour',
    lag: (n) => f.count(n, 'entrée', 'entrées'),

    // Les actions.
    onlyLooks: 'Ici, vous pouvez consulter, mais pas modifier.',
    pause: 'Mettre en pause',
    open: 'Rouvrir',
    capacity: 'Changer la capacité',
    step: 'Rouvrir par paliers',
    stepTitle: (where) => `Rouvrir par paliers : ${where}`,
    stepHint: (held) => `En service : ${slots(held)}. Augmentez ce nombre de temps en temps.`,
    stepEffect: (most) =>
      `La limite est de ${sessions(most)} à la fois, jusqu’au palier suivant ou au retour à la normale.`,
    lowerLimit: (limit, given) =>
      `Attention, une limite plus basse ne permet que ${sessions(limit)}, et non ${f.number(given)}.`,
    staysFull: (inUse, limit) => `Personne n’entre pour l’instant : ${
      f.count(inUse, 'session est ouverte', 'sessions sont ouvertes')}, pour une limite de ${f.number(limit)}.`,
    reset: 'Revenir à la normale',
    resetTitle: (where) => `Revenir à la normale : ${where}`,
    resetEffect: 'Les limites et les horaires habituels s’appliquent de nouveau.',
    kept: (where) => `${where} : la pause ou la limite reste. Choisissez la région pour la lever.`,
    minutesLabel: 'Durée, en minutes',
    minutesHint: 'Vide : jusqu’à ce que vous rouvriez.',
    cancel: 'Annuler',
    forecast: 'Calcul de ce qui va changer…',
    pauseTitle: (where) => `Mettre en pause : ${where}`,
    openTitle: (where) => `Rouvrir : ${where}`,
    capacityTitle: (where) => `Changer la capacité : ${where}`,
    pauseEffect: (inUse, waiting) => [
      'Plus personne n’entre.',
      waiting ? `${wait(waiting)} : ${waiting > 1 ? 'elles gardent leur place' : 'elle garde sa place'} dans la file.` : 'Qui arrive prend place dans la file.',
      `${sessions(inUse)} ${inUse > 1 ? 'ouvertes continuent' : 'ouverte continue'}.`,
    ],
    openEffect: (waiting, enter) => [
      'On entre dans l’ordre de la file, tant qu’il y a de la place.',
      waiting ? `${wait(waiting)} : il y a maintenant de la place pour ${people(enter)}.` : 'Personne n’attend.',
    ],
    stillStopped: (where, mode) => `Attention, ${where} : toujours ${modes[mode]}.`,
    capacityEffect: (more, fewer, overBy) => [
      fewer ? `${regions(fewer)} ${fewer > 1 ? 'auront' : 'aura'} moins de places${
        more ? `, et ${regions(more)} davantage` : ''}.`
        : more ? `${regions(more)} ${more > 1 ? 'auront' : 'aura'} plus de places.`
          : 'Rien ne change pour l’instant.',
      overBy
        ? `Aucune session n’est coupée pour l’instant : ${
          slots(overBy)} de trop, jusqu’à ce que des sessions se terminent.`
        : 'Aucune session n’est coupée pour l’instant.',
    ],
    capacityLabel: 'Nombre maximal de sessions simultanées',
    emptyHint: 'Vide : sans limite.',
    capacityHint: (nominal) => `En dessous de ${f.number(nominal)}, c’est une limite d’urgence.`,
    limitStays: 'La limite d’urgence reste jusqu’au retour à la normale.',
    ofField: (label, text) => `« ${label} » : ${text}`,
    outOfRange: ({ given, least, most }) =>
      `${given && `« ${given} » ne convient pas. `}Écrivez un nombre entier de ${f.number(least)} à ${f.number(most)}.`,
    effectColumns: ['Région', 'Maintenant', 'Ensuite'],
    whyUsers: 'Message aux personnes qui attendent',
    whyUsersHint: 'Elles le lisent sur leur page. Le journal des changements le garde aussi.',
    whyAudit: 'Pourquoi ?',
    whyAuditHint: 'Le journal des changements le garde, avec votre nom.',
    refused: {
      not_allowed: 'Votre certificat ne permet pas ce changement. Demandez à un administrateur.',
      not_admin: 'Votre compte ne peut que consulter. Demandez à un administrateur.',
      over_capacity: 'Les parts garanties ou les réserves dépasseraient la capacité.',
      invalid: 'Ce changement est impossible. Vérifiez les valeurs, puis réessayez.',
    },
    noForecast: 'Les nœuds n’ont pas dit ce qui changerait. Rien n’a changé. Réessayez.',
    unconfirmed: 'Les nœuds n’ont pas confirmé. Vérifiez l’état affiché avant de réessayer.',
    detail: 'Détail technique, en anglais',
    tooLong: (most) => `Ce texte est trop long. Écrivez au plus ${most} lettres ; une lettre accentuée compte double.`,
    required: 'Écrivez une phrase.',
    changedMeanwhile: 'Quelqu’un d’autre vient de changer quelque chose. Relisez les effets, puis confirmez.',
    done: (what) => `C’est fait. ${what}`,
  };
};
