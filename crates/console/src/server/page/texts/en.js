// Texts of the console. Sentences are short, because people read them at 8:55. A "slot" is room for one session.
export const name = 'English';
export const locale = 'en-GB';

export const texts = (f) => {
  const people = (n) => f.count(n, 'person', 'people');
  const wait = (n) => f.count(n, 'person waits', 'people wait');
  const sessions = (n) => f.count(n, 'session', 'sessions');
  const slots = (n) => f.count(n, 'slot', 'slots');
  const regions = (n) => f.count(n, 'region', 'regions');
  // "Normandie, Corse and 4 others".
  const some = (names) => (names.length > 4 ? f.list([...names.slice(0, 3), `${names.length - 3} others`]) : f.list(names));
  const modes = { paused: 'paused', closed: 'closed', draining: 'closing', frozen: 'frozen', open: 'open' };
  const cause = 'If no other line names the cause, read the logs of its gates.';
  const symptom = (what, advice = cause) => ({ region }, named) => [
    `${named(region)}: ${what}`, advice,
  ];
  const ofHolders = (what, advice) => ({ region, gates }, named) => [
    `${named(region)}: ${what} ${some(gates)}`, advice,
  ];
  const ofGates = (what) => ({ region, gates, text }, named) => [
    `${named(region)}: ${what} at ${some(gates)}`, `The gate says: “${text}”`,
  ];
  const reasons = {
    mode: 'Admissions are closed, paused or frozen.',
    ceiling: 'The ceiling is reached.',
    portal: 'The portal’s limit is reached.',
    rate: 'The limit of new users per minute is reached.',
    pool: 'The pool is full.',
    host: 'Its host is full.',
  };
  const why = ({ reason, owed_by: by, owed_until_unix_s: until }, named) => (by
    ? `${named(by)} has to give slots back${f.deadline(until, ', at the latest by ')}.`
    : reasons[reason] ?? reason);
  return {
    f,
    languages: 'Language',
    country: 'All of France',
    wholePool: (pool) => `All of ${pool}`,
    regions: 'Regions',
    pools: 'Pools',
    hosts: 'Hosts',
    hostName: (name) => `host ${name}`,
    hostText: (used, regions) => `Slots held: ${used}. For ${regions}.`,
    servers: 'Nodes',
    demo: (speed, scale) => `Demo: the morning of 6 April 2021, ${speed} times as fast, with ${f.number(scale)} times fewer pupils`,
    noSecret: [
      'This address is incomplete',
      'Open the address that Préau has printed, up to its last character.',
    ],
    lost: ['The console has stopped answering', 'If this lasts, run preau console again, and open the new address. Nodes and portals don’t need it.'],
    no_news: ['No recent figures', 'The nodes are slow to answer. The console keeps asking them.'],
    age: (time, seconds) => `Figures of ${time}, ${f.real(seconds)} ago`,
    ageUnknown: 'Figures of unknown age',
    stale: (age) => `Out of date. ${age}.`,
    leasesEnd: (time, seconds) => `Without the nodes, sessions begin to end at ${time}, in ${f.real(seconds)}.`,
    leasesEnded: (time) => `Without the nodes, sessions have been ending since ${time}. Only reserves remain.`,
    leasesLast: (seconds) => `Without the nodes, sessions begin to end ${f.real(seconds)} after the start of the outage.`,

    // Problems: [in one sentence, what to do or know].
    fine: ['All is well: nobody has to wait', ''],
    unreachable: ({ error }) => ['NO NODE ANSWERS', `Check your network and the flag --nodes. ${error}`],
    no_cluster: () => ['The nodes belong to no cluster yet', ''],
    no_majority: ({ answering, voters, needed }) => [
      `NO MAJORITY: ${answering} of ${voters} nodes ${answering === 1 ? 'answers' : 'answer'}, ${needed} are needed`,
      'Start the others, or mend their network. Until then, no portal gets more slots, and no change is possible.',
    ],
    no_leader: () => [
      'NO LEADER: the nodes are electing one',
      'This takes a few seconds. If it lasts, check the network between the nodes.',
    ],
    node_down: ({ node, left }) => [
      `Node ${node} does not answer`,
      left === null ? '' : left ? `Everything goes on. ${f.count(left, 'more node', 'more nodes')} may fail.` : 'Everything goes on, but one more failure would stop the sharing. Restart it soon.',
    ],
    node_behind: ({ node, lag }) => [`Node ${node} is behind`, `It lacks ${f.count(lag, 'entry', 'entries')}.`],
    full: ({ regions: full }, named) => {
      const waiting = full.reduce((sum, region) => sum + region.waiting, 0);
      const longest = Math.max(...full.map((region) => region.longest_wait_s));
      const who = `${wait(waiting)}, ${waiting > 1 ? 'the longest ' : ''}for ${f.long(longest)}`;
      return full.length === 1
        ? [`${named(full[0].region)} is full: ${who}`, 'People enter in turn, as slots become free.']
        : [`${regions(full.length)} are full: ${who}`, `Above all ${some(full.map((region) => named(region.region)))}. People enter in turn.`];
    },
    paced: ({ region, waiting, rate }, named) => [
      `${named(region)}: ${wait(waiting)}, and the portal fills gradually`,
      `There is room, but the limit is ${people(rate)} a minute.`,
    ],
    no_slot: ({ regions: [{ region, waiting, shortage }] }, named) => [
      `${named(region)} has no slot: ${wait(waiting)}`, why(shortage, named),
    ],
    class_slots: ({ regions: booked, slots: count }, named) => [
      `${some(booked.map((it) => named(it.region)))}: ${
        f.count(count, 'slot stays', 'slots stay')} free for a booking`,
      'They serve everyone once the booking ends.',
    ],
    ask: ({ role, region }, named) => `Your role doesn’t allow this. Ask an admin${
      role === 'admin' ? '' : ` or an operator of ${region ? named(region) : 'all regions'}`}.`,
    short: ({ regions: short, slots: count }, named) => [
      `${some(short.map((it) => named(it.region)))}: short of ${slots(count)}`,
      why(short[0].shortage, named),
    ],
    below_guarantee: symptom(
      'people wait for guaranteed slots',
      'Others have borrowed them. preau doctor says what to do.',
    ),
    slow_portals: ({ regions: slow }, named) => [
      slow.length === 1
        ? `The portal of ${named(slow[0].region)} is slow: ${slow[0].usable_percent} % of its slots are usable`
        : `The portals of ${regions(slow.length)} are slow`,
      `${slow.length === 1 ? '' : `Above all ${some(slow.map((region) => named(region.region)))}. `}Fewer people enter until pages load quickly again.`,
    ],
    stopped: ({ pool, mode, regions: stopped, waiting, reason }, named) => [
      `${stopped.length ? `${some(stopped.map(named))} ${stopped.length > 1 ? 'are' : 'is'} ${modes[mode]}` : `Nobody can enter: ${pool} is ${modes[mode]}`}${waiting ? `. ${wait(waiting)}` : ''}`,
      reason ? `Message to users: “${reason}”` : '',
    ],
    over_capacity: ({ pool, over_by }) => [`${pool} is ${slots(over_by)} over its capacity`, 'They become free as sessions end.'],
    overridden: ({ pool, regions: names }, named) => [
      `Emergency limits are in force: ${names.length ? f.list(names.map(named)) : pool}`,
      'When the emergency is over, go back to the usual ones.',
    ],
    school_calendar_ends: ({ last_day: day }) => [
      `The school calendar ends with ${f.date(day)}`,
      'All later weekdays count as school days. Add the files of the next year.',
    ],
    certificate_expires: ({ node, days }) => [
      days < 0 ? `The certificate of node ${node} has expired` : `The certificate of node ${node} expires in ${f.count(days, 'day', 'days')}`,
      'Replace its files. No restart is needed.',
    ],
    no_admission: symptom('people wait, and no one gets in'),
    idle_slots: symptom('slots are unused while people wait'),
    seated_refused: symptom('people who were in are turned away'),
    places_lost: symptom('people lose their place in the queue'),
    newcomers_lost: symptom(
      'newcomers get no place in the queue', 'preau doctor --url finds the step that fails.',
    ),
    portal_fails: symptom('the portal fails', 'Call its operators.'),
    no_answer: ofHolders(
      'no answer reaches', 'Check its network. Its sessions end with its lease.',
    ),
    holder_silent: ofHolders(
      'no renewal from', 'preau doctor says what to do.',
    ),
    holder_revoked: ofHolders(
      'the role was taken from', 'Without it, its sessions end with its lease.',
    ),
    above_target: ofHolders(
      'too many slots at', 'Unless its sessions are merely long, call its operators.',
    ),
    revocation_missing: [
      'A node still accepts a revoked certificate', 'Copy crl.pem to that node.',
    ],
    node_certificate: [
      'A node has an unfit certificate', 'preau doctor says why.',
    ],
    caller_certificate: ({ gates }) => [
      `The certificate of ${some(gates)} must be renewed`, 'preau doctor says how.',
    ],
    history_incomplete: ['Reports lose figures', 'preau doctor says why.'],
    regions_left_out: ['Some regions have no metrics or alerts', 'preau doctor says which.'],
    gate_error: ofGates('a fault'),
    gate_warning: ofGates('something to check'),
    observing: ({ region, gate, sessions: open }, named) => [
      `${named(region)}: gate ${gate} only observes, and counts ${sessions(open)}`,
      'It lets everyone in, even during a pause.',
    ],
    no_budget: ['The nodes work, but have no budget', 'Load one with preau apply.'],
    no_gates: ['The nodes work, but no gate holds a lease', 'Start a gate before each portal.'],
    not_checked: ['The leader hasn’t checked the gates', 'Run preau doctor.'],
    no_commit: ({ leader }) => [
      `NO CHANGE IS POSSIBLE: node ${leader} leads, but commits nothing`,
      'Check the disks and the network. If that node hangs, restart it.',
    ],
    gate_silent: ({ gate, region, silent_s }, named) => [
      `${named(region)}: gate ${gate} has been silent for ${f.real(silent_s)}`,
      'Start it, or mend its network. Only if it has stopped for good, free its slots.',
    ],
    gates_missing: ({ region, reporting, expected }, named) => [
      `${named(region)}: ${reporting} of ${f.count(expected, 'gate', 'gates')} reporting`,
      'Start the others.',
    ],
    slots_stuck: ({ holder, slots: stuck, free_in_s, restarted }) => [
      `Dead leases of ${holder} hold ${slots(stuck)}`,
      `They are free in ${f.real(free_in_s)}.${
        restarted ? '' : ' Free them sooner only if no front-end uses them.'}`,
    ],
    node_moved: ({ node, from, to }) => [`Node ${node} has moved from ${from} to ${to}`, ''],
    node_cut_off: ({ node }) => [`Node ${node} doesn’t answer the leader`, 'Check its network.'],
    node_stalled: ({ node }) => [`Node ${node} applies no entries`, 'Check its disk.'],
    other_cluster: ({ address }) => [
      `The node at ${address} belongs to another cluster`,
      'Front-ends may get slots from both clusters. preau doctor says what to do.',
    ],
    claimed: ({ node }) => [
      `Another cluster has a member at the address of node ${node}`,
      'Front-ends may get slots from both clusters. preau doctor says what to do.',
    ],
    state_differs: ({ node }) => [
      `The state of node ${node} differs from the leader’s`,
      'The node that is wrong stops by itself. Start it with a new id and no data.',
    ],
    data_rolled_back: ({ node }) => [
      `Node ${node} has started with older data than it had`,
      'It catches up by itself. If no one restored a copy, distrust its disk.',
    ],
    disk_slow: ({ node, sync_ms }) => [`The disk of node ${node} takes ${sync_ms} ms`, ''],
    clock_wrong: ({ node, ahead_ms }) => [
      `The clock of ${node ? `node ${node}` : 'this machine'} is ${
        f.real(Math.abs(ahead_ms) / 1000)} off`,
      'The calendar needs the right time.',
    ],
    mixed_releases: ['The nodes run different versions', 'Finish the upgrade.'],
    class_paused: ({ pool, region, class: name }, named) => [
      `${region ? named(region) : pool}: class ${name} is paused`, '',
    ],
    command: 'Command:',
    gates: (all, shown) => (shown < all ? `Gates (${shown} of ${f.number(all)})` : 'Gates'),
    gateColumns: ['Gate', 'Region', 'State', 'Sessions', 'Waiting', 'Version'],
    clusterVersion: (version, reasons) => `Cluster version ${version}${
      reasons.length ? `, held back because ${reasons.join(', and ')}` : ''}.`,
    holdback: ({ node, release, is_by_setting }) => {
      if (!release) return `node ${node} does not answer`;
      return `node ${node} ${is_by_setting ? 'has set max_cluster_version' : `runs ${release}`}`;
    },
    reports: 'reports',
    silent: (seconds) => `silent for ${f.real(seconds)}`,
    inPool: (pool, title) => `${pool}: ${title}`,

    // A region on the map.
    mode: (mode) => ({ paused: 'Paused', closed: 'Closed', draining: 'Closing', frozen: 'Frozen' })[mode],
    waiting: (n) => `${f.compact(n)} ${n === 1 ? 'waits' : 'wait'}`,
    since: (seconds) => `for ${f.short(seconds)}`,
    borrows: (n) => `borrows ${f.compact(n)}`,
    lent: 'Lent slots',
    lends: (n) => `lends ${f.compact(n)}`,
    used: (used, capacity) => (f.hasLimit(capacity)
      ? `${f.number(used)} of ${sessions(capacity)}` : `${sessions(used)}, no limit`),

    // The chosen region.
    borrowsText: (n) => `Borrows ${slots(n)} from other regions.`,
    bookedText: (n) => `${f.count(n, 'slot is', 'slots are')} booked.`,
    classBooking: (it, users) => `Booking “${it.booking}” (${users}): ${it.has_begun
      ? `${f.number(it.used)} of ${slots(it.slots)} used`
      : `${slots(it.slots)} from ${f.time(it.begins_unix_s * 1000)}`}.`,
    forLessons: (n) => `Keeps ${slots(n)} for lessons.`,
    unlentText: (n) => `Never lends ${slots(n)}.`,
    lacks: (n) => `${f.compact(n)} short`,
    shortText: (it, named) => `Short of ${slots(it.slots)}. ${why(it, named)}`,
    bindingText: ({ layer, lift }) => `This limit ${{
      budget: 'is that of the budget',
      calendar: 'comes from the calendar',
      signal: 'comes from a signal',
      by_hand: 'was set by hand',
      override: 'was set for an emergency',
    }[layer]}. To lift it: ${lift}`,
    rateText: (n) => `Lets in at most ${people(n)} a minute.`,
    lendsText: (n) => `Lends ${slots(n)} to other regions.`,
    classMode: (users, where, mode, early) =>
      `Class “${users}” is ${modes[mode]}${where && ` in ${where}`}${
        early ? `, and ${wait(early)} for the opening` : ''}.`,
    estimate: (range) => `A user who arrives now waits ${range}.`,
    inUse: 'Open sessions',
    ofCapacity: (used, capacity) => (f.hasLimit(capacity) ? `${f.number(used)} of ${f.number(capacity)}` : `${f.number(used)}, no limit`),
    ofNominal: (used, nominal) => `${f.number(used)}, with ${f.number(nominal)} guaranteed`,
    capacityLine: 'capacity',
    nominalLine: 'guaranteed share',
    plot: (title, value, top) => `${title}: ${value}. Scale from 0 to ${top}.`,
    people: 'People who wait',
    longest: 'Longest wait',
    at: (time) => `at ${time}`,

    // The calendar. Past events come from the server in words.
    planned: ({ mode, slots: capacity }, where) => {
      if (mode) return `${where} will be ${modes[mode]}`;
      return `the capacity will be ${f.hasLimit(capacity) ? slots(capacity) : 'unlimited'}`;
    },
    className: (name) => name,
    quoted: (text) => `“${text}”`,
    where: (names) => (names.length > 3 ? regions(names.length) : f.list(names)),
    week: 'The coming week',
    lessons: 'Lessons and bookings of the coming week',
    lessonFilter: 'Filter by name',
    lessonCount: (shown, all) => (shown < all ? `The first ${shown} of ${f.number(all)}.` : `${f.number(all)} in all.`),
    lessonsUnknown: 'The nodes have not sent this list.',
    lessonColumns: ['Begins, local time', 'Name', 'Region', 'Seats'],
    inZone: (names, zone) => `${names} (time of ${zone})`,
    noChange: 'no change',
    weekActions: {
      open: 'opens', close: 'closes', pause: 'pauses', resume: 'resumes', capacity: 'capacity',
      booking: 'booking', booking_ends: 'booking ends', closure_ends: 'closure ends',
      opening_ends: 'opening ends', pause_ends: 'pause ends', capacity_ends: 'usual capacity',
    },
    overrideEnds: (time, seconds) => `Back to normal at ${time}, in ${f.long(seconds)}.`,
    byCalendar: 'calendar',
    next: (time, what) => `At ${time}, ${what}.`,

    // The nodes.
    columns: ['Node', 'Role', 'Lag', 'Version', 'Disk'],
    roles: { leader: 'leader', follower: 'follower', candidate: 'candidate', learner: 'learner', uninitialized: 'no cluster', unreachable: 'no answer', 'other cluster': 'other cluster' },
    upToDate: 'up to date',
    lag: (n) => f.count(n, 'entry', 'entries'),

    // Actions.
    onlyLooks: 'You may look here, but not make changes.',
    pause: 'Pause',
    open: 'Open',
    capacity: 'Change capacity',
    step: 'Open step by step',
    stepTitle: (where) => `Open step by step: ${where}`,
    stepHint: (held) => `In use: ${slots(held)}. Raise the number every few minutes.`,
    stepEffect: (most) => `The limit is ${sessions(most)} at a time, until the next step or until you go back to normal.`,
    lowerLimit: (limit, given) => `Beware: a lower limit allows only ${sessions(limit)}, not ${f.number(given)}.`,
    staysFull: (inUse, limit) => `Nobody enters for now: ${f.count(inUse, 'session is', 'sessions are')} open, for a limit of ${f.number(limit)}.`,
    reset: 'Back to normal',
    resetTitle: (where) => `Back to normal: ${where}`,
    resetEffect: 'The usual limits and hours apply again.',
    kept: (where) => `The pause or limit of ${where} stays. Choose a region to end its own.`,
    minutesLabel: 'Length, in minutes',
    minutesHint: 'Empty: until you open again.',
    cancel: 'Cancel',
    forecast: 'Working out what will change…',
    pauseTitle: (where) => `Pause: ${where}`,
    openTitle: (where) => `Open: ${where}`,
    capacityTitle: (where) => `Change capacity: ${where}`,
    pauseEffect: (inUse, waiting) => [
      'Nobody else enters.',
      waiting
        ? `${wait(waiting)}, and ${
          waiting === 1 ? 'keeps the place' : 'keep their places'} in the queue.`
        : 'Newcomers can queue.',
      `${sessions(inUse)} ${inUse === 1 ? 'goes' : 'go'} on.`,
    ],
    openEffect: (waiting, enter) => [
      'People enter in the order of the queue, as far as there is room.',
      waiting ? `${wait(waiting)}, and there is room for ${people(enter)} now.` : 'Nobody waits.',
    ],
    stillStopped: (where, mode) => `Beware: ${where} is still ${modes[mode]}.`,
    capacityEffect: (more, fewer, overBy) => [
      fewer ? `${regions(fewer)} will have fewer slots${more ? `, and ${regions(more)} more` : ''}.`
        : more ? `${regions(more)} will have more slots.`
          : 'Nothing changes for now.',
      overBy ? `No session is cut for now: ${slots(overBy)} become free as sessions end.`
        : 'No session is cut for now.',
    ],
    capacityLabel: 'Most sessions at a time',
    emptyHint: 'Empty: no limit.',
    capacityHint: (nominal) => `Below ${f.number(nominal)}, it is an emergency limit.`,
    limitStays: 'The emergency limit stays until you go back to normal.',
    ofField: (label, text) => `“${label}”: ${text}`,
    outOfRange: ({ given, least, most }) =>
      `${given && `“${given}” is not possible. `}Write a whole number from ${f.number(least)} to ${f.number(most)}.`,
    effectColumns: ['Region', 'Now', 'Then'],
    whyUsers: 'Message to the people who wait',
    whyUsersHint: 'They read it on their page. The audit trail keeps it too.',
    whyAudit: 'Why?',
    whyAuditHint: 'The audit trail keeps it, with your name.',
    refused: {
      not_allowed: 'Your certificate doesn’t allow this change. Ask an admin.',
      not_admin: 'Your account on this machine may only look. Ask an admin.',
      over_capacity: 'The guaranteed shares or the reserves would exceed the capacity.',
      invalid: 'This change is not possible. Check the values, then try again.',
    },
    noForecast: 'The nodes have not said what would change. Nothing has changed. Try again.',
    unconfirmed: 'The nodes have not confirmed. Check the state on the page before you try again.',
    detail: 'Technical detail',
    tooLong: (most) => `This text is too long. Write at most ${most} letters; an accented one counts twice.`,
    required: 'Write a sentence.',
    changedMeanwhile: 'Someone else has just changed something. Read the effects again, then confirm.',
    done: (what) => `Done. ${what}`,
  };
};
