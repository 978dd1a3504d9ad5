# Textes de la page d’attente. Les phrases sont courtes, les mots simples, et on vouvoie.
# $service est le nom du portail, donné par l’exploitant. Aucune phrase ne suppose son genre.
# Il peut commencer par « le » : il n’ouvre aucune phrase, et ne suit ni « à » ni « de ».
# Toutes les espaces insécables sont des U+00A0, car les vieux téléphones n’affichent pas l’espace fine.

language-name = Français
# Séparateur des milliers.
thousands = { "\u00A0" }

waiting-title = Vous êtes dans la file d’attente
waiting-what = Beaucoup de monde veut aller sur { $service } en même temps. Tout le monde entre à son tour : recharger la page ne fait pas gagner de temps.

called-title = C’est votre tour
called-what = Une place vous attend sur { $service }. Revenez sur cette page pour entrer.

before-title = Ce n’est pas encore l’heure
before-what = Vous ne pouvez pas encore entrer sur { $service }, et vous avez déjà votre place. À l’ouverture, l’ordre est tiré au sort entre toutes les personnes qui sont là : peu importe qui est arrivé en premier.

paused-title = L’entrée est en pause
paused-what = Vous ne pouvez pas entrer sur { $service } pour l’instant. Votre place dans la file est gardée.

checking-title = Un instant, s’il vous plaît
checking-what = Nous cherchons votre place pour { $service }. Cela prend quelques secondes.

working-title = Un instant, s’il vous plaît
working-what = Des robots essaient de prendre les places sur { $service }. Votre navigateur prouve qu’il n’en est pas un. Cela prend quelques secondes, une minute sur un appareil ancien, et vous n’avez rien à faire.

unreachable-title = Nous ne pouvons pas vous faire entrer pour l’instant
unreachable-what = Le système qui donne les tours pour { $service } ne répond pas. Si vous étiez dans la file, votre place est gardée.

no-entry-title = L’entrée est fermée
no-entry-what = Pour l’instant, personne ne peut entrer sur { $service } ni prendre place dans la file.

full-title = La file d’attente est pleine
full-what = Trop de personnes attendent déjà pour { $service }. Vous prendrez place dès que possible.

no-cookies-title = Votre navigateur refuse les cookies
no-cookies-what = C’est un cookie qui garde votre place dans la file. Sans lui, vous ne pouvez pas entrer sur { $service }.
no-cookies-how = Ouvrez les réglages de votre navigateur, cherchez « cookies » et autorisez-les pour ce site. Puis revenez ici.
no-cookies-private = Si cela ne suffit pas, essayez dans une fenêtre ordinaire (pas en navigation privée) ou avec un autre navigateur.
no-cookies-only = Ce cookie ne sert qu’à cela : il ne vous suit sur aucun autre site.
no-cookies-again = Réessayer

too-many-title = Trop de demandes en même temps
too-many-what = Beaucoup de demandes arrivent par la même connexion que la vôtre. C’est fréquent dans une école ou sur un réseau mobile : vous n’y êtes pour rien.

lost-title = Vous n’êtes plus dans la file
lost-what = Vous avez quitté la file, ou vous avez laissé passer votre tour pendant { $time }.
lost-then = Si vous voulez toujours aller sur { $service }, reprenez la file.

over-title = Votre tour est terminé
over-what = Votre place sur { $service } peut servir à quelqu’un d’autre.
over-then = Pour revenir, reprenez la file. S’il reste de la place, vous entrerez tout de suite.
no-logout = Cette page ne vous déconnecte pas. Si votre compte est encore ouvert sur un ordinateur partagé, fermez toutes les fenêtres du navigateur avant de partir.
logout-delivered = Le portail a reçu votre demande de déconnexion. S’il attendait une confirmation que vous n’avez pas donnée, votre compte reste ouvert. Sur un ordinateur partagé, fermez aussi le navigateur.
logout-refused = Votre compte est encore ouvert. Attendez votre tour, ou fermez toutes les fenêtres du navigateur avant de quitter cet ordinateur.

seated-title = Votre session est ouverte
seated-what = Vous pouvez utiliser { $service }.
seated-then = Quand vous aurez fini, déconnectez-vous ou libérez votre place : quelqu’un d’autre pourra entrer.

ending-title = Votre session se termine bientôt
ending-what = Enregistrez dès maintenant ce que vous faites sur { $service }.
ending-then = Quand elle sera terminée, vous pourrez reprendre la file. S’il reste de la place, vous entrerez tout de suite.
last-page-title = Votre temps est écoulé
last-page = Enregistrez maintenant : la prochaine page terminera votre session.
last-call = Enregistrez maintenant : la prochaine page terminera votre session. Elle se termine dans { $time } au plus tard.

reason = Message de l’équipe : { $reason }
fewer =
    En ce moment, { $service } accueille moins de monde que d’habitude : l’attente est plus longue.

place =
    { $ahead ->
        [0] Vous êtes parmi les premiers.
        [one] Une personne est devant vous.
       *[other] { $shown } personnes sont devant vous.
    }
wait-soon = Attente estimée : moins d’une minute.
wait-within = Attente estimée : moins de { $to }.
wait-minutes = Attente estimée : entre { $from } et { $to } minutes.
wait-between = Attente estimée : entre { $from } et { $to }.
wait-about = Attente estimée : environ { $to }.
wait-over = Attente estimée : plus de { $from }.
wait-unknown = Nous ne savons pas encore combien de temps vous attendrez.

opens = Ouverture prévue { $when }.
resumes = Reprise prévue { $when }.
paris-time = { $when }, heure de Paris
at-time = à { $hour } h { $minute }
at-day =
    le { $day ->
        [1] 1er
       *[other] { $day }
    } { $month ->
        [1] janvier
        [2] février
        [3] mars
        [4] avril
        [5] mai
        [6] juin
        [7] juillet
        [8] août
        [9] septembre
        [10] octobre
        [11] novembre
       *[12] décembre
    } à { $hour } h { $minute }

moment = quelques secondes
seconds = { $count } secondes
minutes =
    { $count ->
        [one] une minute
       *[other] { $count } minutes
    }
hours =
    { $count ->
        [one] une heure
       *[other] { $count } heures
    }
hours-minutes = { $hours } h { $minutes }

reference = Si vous demandez de l’aide, donnez cette référence : { $reference }
asked = Dernière mise à jour à { $time }
failed = Pas de réponse pour l’instant. Vous n’avez rien à faire : cette page réessaie toute seule. Si cela dure, vérifiez votre connexion.
then-turn = Quand ce sera votre tour, cette page vous conduira d’elle-même vers { $service }.
signal = Me prévenir quand ce sera mon tour
signal-on = Nous vous préviendrons. Gardez cet onglet ouvert.
then-again = Cette page réessaie toute seule : inutile de la recharger.
keep = Vous pouvez fermer cette page un moment : votre place est gardée pendant { $time }.

kept = Votre envoi n’est pas encore arrivé, mais il n’est pas perdu : cet onglet le garde. Laissez-le ouvert. L’envoi partira quand ce sera votre tour.
kept-turn = Votre envoi part maintenant. Si votre navigateur propose de renvoyer les données, acceptez. Patientez, et ne rechargez que si rien ne se passe pendant une minute.
kept-for-user = Votre envoi n’est pas encore arrivé, mais il n’est pas perdu : cet onglet le garde. À votre tour, un bouton l’enverra. S’il contient un mot de passe, fermez cet onglet avant de quitter l’ordinateur.
kept-for-user-turn = C’est votre tour : appuyez sur « Envoyer ». Si votre navigateur propose de renvoyer les données, acceptez.
kept-send = Envoyer
kept-elsewhere = Votre envoi n’est pas encore arrivé, mais il n’est pas perdu : cet onglet le garde. Laissez-le ouvert. Nous vous dirons quand le renvoyer.
kept-elsewhere-turn = C’est votre tour. Rechargez cette page avec le bouton de votre navigateur, et acceptez de renvoyer les données.
kept-without-script = Sans JavaScript, cette page ne peut pas le faire seule. Attendez votre tour dans un autre onglet, puis rechargez celui-ci et acceptez de renvoyer les données.
kept-queue = Attendre dans un nouvel onglet
kept-in-doubt = Nous ne savons pas si votre envoi a été enregistré. Il n’est pas perdu : cet onglet le garde. Laissez-le ouvert. À votre tour, vous pourrez vérifier, et le renvoyer si besoin.
kept-in-doubt-turn = Votre envoi est peut-être déjà arrivé. Vérifiez d’abord s’il a été enregistré. S’il manque encore après une minute, appuyez sur « Envoyer », et acceptez de renvoyer les données.
kept-answered = Votre envoi est déjà arrivé, et n’a pas été transmis une seconde fois. Si { $service } l’a accepté, inutile de le refaire.
kept-answered-turn = C’est votre tour. Votre envoi est déjà arrivé. N’appuyez sur « Envoyer » que s’il n’a pas été enregistré.
kept-check = Vérifier dans un nouvel onglet
unconfirmed = Nous ne pouvons pas voir si votre envoi a été enregistré. Si { $service } ne l’a pas confirmé, vérifiez à votre tour.
delivered = Votre envoi a été transmis. Inutile de le refaire.
unsaved = Gardez cette page ouverte : vos dernières modifications ne sont peut-être pas enregistrées.
still-logged-in = Avant de quitter un ordinateur partagé, déconnectez-vous.
outage-title = Le site ne répond pas
outage-what = Le problème ne vient pas de votre appareil : { $service } ne répond pas. Inutile de reprendre la file : laissez cette page ouverte.
outage-retry = Réessayer maintenant
outage-unsent = Votre envoi n’est pas arrivé, mais il n’est pas perdu : cet onglet le garde. Dans une minute, rechargez cette page avec le bouton de votre navigateur, et acceptez de renvoyer les données.
outage-sent = Nous ne savons pas si votre envoi est arrivé. Cet onglet le garde. Dans une minute, vérifiez dans un autre onglet. S’il manque, rechargez cette page et acceptez de renvoyer les données.
back-title = C’est de nouveau votre tour
back-what = Vous pouvez maintenant enregistrer votre travail, ou le renvoyer. Si la page ne répond plus, copiez votre texte et rechargez-la.
idle-title = Êtes-vous toujours là ?
idle-what = Sans activité, votre session se termine dans { $time }.
idle-stay = Je suis là

left = Il vous reste { $time }.
enter-within = Il vous reste { $time } pour entrer.
left-free = Aucune heure de fin n’est prévue.
onward = Aller sur { $service }
again = Reprendre la file
pass = J’ai un code
pass-code = Code que l’on vous a donné, par exemple K7QM-2XRT-9DPA
pass-use = Utiliser ce code
pass-accepted = Votre code est accepté.
pass-wrong = Ce code ne fonctionne pas. Vérifiez votre saisie. Si elle est juste, le code n’est plus valable ou trop de personnes l’ont utilisé : demandez à la personne qui vous l’a donné.
pass-early = Il est trop tôt pour ce code. Il fonctionnera { $when } : utilisez-le à ce moment-là.
pass-over = Le cours de ce code est terminé.
pass-full = Toutes les places de ce cours sont prises. Si vous êtes déjà sur le portail avec un autre appareil, continuez avec celui-ci. Sinon, prévenez la personne qui vous a donné le code.
pass-unchecked = Ce code ne peut pas être vérifié pour l’instant. Réessayez dans un moment.
pass-without = Continuer sans code
leave-queue = Quitter la file
leave-queue-sure = Vous perdrez votre place. Si vous revenez, vous serez à la fin de la file.
leave-queue-yes = Oui, quitter la file
leave-session = Libérer ma place
leave-session-sure = Avez-vous enregistré votre travail ? Pour revenir, il faudra peut-être attendre. Cela ne vous déconnecte pas : déconnectez-vous d’abord.
leave-session-yes = Oui, libérer ma place
my-session = Ma session
close = Fermer ce message

tab = { $title } – { $service }
tab-place =
    { $ahead ->
        [0] Parmi les premiers – { $service }
       *[other] { $shown } devant vous – { $service }
    }

meanwhile = En attendant
new-tab = (dans un nouvel onglet)
languages = Langue de cette page
