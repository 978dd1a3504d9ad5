<?php

// Origins of the servers, as browsers see them.

define('IDP', 'https://idp.educonnect.localhost:' . getenv('OUTSIDE_PORT'));
define('PORTAL', 'https://portal.ent.localhost:' . getenv('ENT_PORT'));
define('MOODLE', 'https://moodle.ent.localhost:' . getenv('ENT_PORT'));
define('CAS', 'https://cas.ent.localhost:' . getenv('ENT_PORT'));
