# Texts of the waiting page. Sentences are short, words are plain.
# $service is the portal's name, as the operator gave it: “the portal”. It never opens a sentence.

language-name = English
# Separator between thousands.
thousands = ,

waiting-title = You are in the queue
waiting-what = Many people want to use { $service } at the same time. Everyone gets a turn: reloading the page does not get you in any faster.

called-title = It is your turn
called-what = A place on { $service } is waiting for you. Come back to this page to enter.

before-title = It is not time yet
before-what = You can’t get into { $service } yet, and you already have your place. When it opens, the order is drawn by lot among everyone who is here: it does not matter who came first.

paused-title = Entry is paused
paused-what = You can’t get into { $service } right now. Your place in the queue is kept.

checking-title = One moment, please
checking-what = We are looking for your place for { $service }. It takes a few seconds.

working-title = One moment, please
working-what = Robots are trying to take the places on { $service }. Your browser is proving that it is not one of them. This takes a few seconds, or a minute on an old device, and you have nothing to do.

unreachable-title = We can’t let you in right now
unreachable-what = The system that gives out turns for { $service } is not answering. If you were in the queue, your place is kept.

no-entry-title = Entry is closed
no-entry-what = Right now nobody can get into { $service } or join the queue.

full-title = The queue is full
full-what = Too many people are already waiting for { $service }. You will get a place as soon as there is one.

no-cookies-title = Your browser is blocking cookies
no-cookies-what = A cookie keeps your place in the queue. Without it you can’t get into { $service }.
no-cookies-how = Open your browser’s settings, look for “cookies” and allow them for this site. Then come back here.
no-cookies-private = If that is not enough, try an ordinary window (not a private one) or another browser.
no-cookies-only = This cookie does nothing else: it does not follow you to any other site.
no-cookies-again = Try again

too-many-title = Too many requests at once
too-many-what = Many requests are coming over the same connection as yours. That is common in a school or on a mobile network: it is not your fault.

lost-title = You are no longer in the queue
lost-what = You left the queue, or you let your turn pass for { $time }.
lost-then = If you still want to use { $service }, join the queue again.

over-title = Your turn is over
over-what = Your place on { $service } can go to someone else.
over-then = To come back, join the queue again. If there is room, you will get in at once.
no-logout = This page does not log you out. If you are still logged in on a shared computer, close all of the browser’s windows before you leave.
logout-delivered = Your request to log out has reached the portal. If the portal asked you to confirm and you did not, you are still logged in. On a shared computer, close the browser too.
logout-refused = You are not logged out yet. Wait for your turn, or close all of the browser’s windows before you leave this computer.

seated-title = Your session is open
seated-what = You can use { $service }.
seated-then = When you have finished, please log out or give up your place, so that someone else can get in.

ending-title = Your session ends soon
ending-what = Save what you are doing on { $service } now.
ending-then = When it is over you can join the queue again. If there is room, you will get in at once.
last-page-title = Your time is up
last-page = Save now: your next page ends the session.
last-call = Save now: your next page ends the session. It ends in { $time } at the latest.

reason = Message from the team: { $reason }
fewer = At the moment, { $service } is taking in fewer people than usual, so the wait is longer.

place =
    { $ahead ->
        [0] You are among the first.
        [one] One person is ahead of you.
       *[other] { $shown } people are ahead of you.
    }
wait-soon = Estimated wait: less than a minute.
wait-within = Estimated wait: less than { $to }.
wait-minutes = Estimated wait: between { $from } and { $to } minutes.
wait-between = Estimated wait: between { $from } and { $to }.
wait-about = Estimated wait: about { $to }.
wait-over = Estimated wait: more than { $from }.
wait-unknown = We don’t know yet how long you will wait.

opens = Expected to open { $when }.
resumes = Expected to go on { $when }.
paris-time = { $when }, Paris time
at-time = at { $hour }:{ $minute }
at-day =
    on { $day } { $month ->
        [1] January
        [2] February
        [3] March
        [4] April
        [5] May
        [6] June
        [7] July
        [8] August
        [9] September
        [10] October
        [11] November
       *[12] December
    } at { $hour }:{ $minute }

moment = a few seconds
seconds = { $count } seconds
minutes =
    { $count ->
        [one] one minute
       *[other] { $count } minutes
    }
hours =
    { $count ->
        [one] one hour
       *[other] { $count } hours
    }
hours-minutes = { $hours } h { $minutes } min

reference = If you ask for help, give this reference: { $reference }
asked = Last updated at { $time }
failed = No answer right now. There is nothing you need to do: this page keeps trying. If this goes on, check your connection.
then-turn = When it is your turn, this page will take you to { $service } by itself.
signal = Tell me when it is my turn
signal-on = We will tell you. Keep this tab open.
then-again = This page keeps trying by itself: there is no need to reload it.
keep = You can close this page for a while: your place is kept for { $time }.

kept = What you sent has not arrived yet, but it is not lost: this tab keeps it. Leave the tab open. It will be sent when it is your turn.
kept-turn = It is being sent now. If your browser offers to send the data again, accept. Be patient, and reload only if nothing has happened after a minute.
kept-for-user = What you sent has not arrived yet, but it is not lost: this tab keeps it. At your turn, a button will send it. If it has a password, close this tab before you leave the computer.
kept-for-user-turn = It is your turn: press “Send now”. If your browser offers to send the data again, accept.
kept-send = Send now
kept-elsewhere = What you sent has not arrived yet, but it is not lost: this tab keeps it. Leave the tab open. We will tell you when to send it again.
kept-elsewhere-turn = It is your turn. Reload this page with your browser’s button, and agree to send the data again.
kept-without-script = Without JavaScript, this page can’t do that by itself. Wait for your turn in another tab, then reload this one and agree to send the data again.
kept-queue = Wait in a new tab
kept-in-doubt = We don’t know whether what you sent was saved. It is not lost: this tab keeps it. Leave the tab open. At your turn, you can check, and send it again if need be.
kept-in-doubt-turn = What you sent may have arrived already. Check first whether it was saved. If it is still missing after a minute, press “Send now”, and agree to send the data again.
kept-answered = What you sent has already reached { $service }, and was not sent a second time. If { $service } has accepted it, you don’t need to send it again.
kept-answered-turn = It is your turn. What you sent has already reached { $service }. Press “Send now” only if it was not saved.
kept-check = Check in a new tab
unconfirmed = We can’t see whether what you sent was saved. Unless { $service } has confirmed it, check at your turn.
delivered = What you sent was passed on to { $service }. You don’t need to send it again.
unsaved = Keep this page open: your latest changes may not be saved.
still-logged-in = Before you leave a shared computer, log out.
outage-title = The site is not answering
outage-what = There is a problem with { $service }, not with your device. You don’t need to queue again: leave this page open.
outage-retry = Try again now
outage-unsent = What you sent has not arrived, but it is not lost: this tab keeps it. In a minute, reload this page with your browser’s button, and agree to send the data again.
outage-sent = We don’t know whether what you sent has arrived. This tab keeps it. In a minute, check in another tab. If it is missing, reload this page and agree to send the data again.
back-title = You are in again
back-what = You can save your work now, or send it again. If the page no longer responds, copy your text and reload it.
idle-title = Are you still there?
idle-what = Without activity, your session ends in { $time }.
idle-stay = I am here

left = You have { $time } left.
enter-within = You have { $time } left to enter.
left-free = No end time is set.
onward = Go to { $service }
again = Join the queue again
pass = I have a code
pass-code = Code that you were given, such as K7QM-2XRT-9DPA
pass-use = Use this code
pass-accepted = Your code is accepted.
pass-wrong = This code does not work. Check what you typed. If it is right, the code has ended or too many people have used it: ask the person who gave it to you.
pass-early = It is too early for this code. It works { $when }: use it again then.
pass-over = The lesson of this code is over.
pass-full = All seats of this lesson are taken. If you are in on another device, go on there. Otherwise, tell the person who gave you the code.
pass-unchecked = This code can’t be checked just now. Try again in a moment.
pass-without = Go on without a code
leave-queue = Leave the queue
leave-queue-sure = You will lose your place. If you come back, you will be at the end of the queue.
leave-queue-yes = Yes, leave the queue
leave-session = Give up my place
leave-session-sure = Have you saved your work? You may have to wait if you want to come back. This does not log you out: log out first.
leave-session-yes = Yes, give up my place
my-session = My session
close = Close this message

tab = { $title } – { $service }
tab-place =
    { $ahead ->
        [0] Among the first – { $service }
       *[other] { $shown } ahead of you – { $service }
    }

meanwhile = In the meantime
new-tab = (in a new tab)
languages = Language of this page
