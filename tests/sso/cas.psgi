# LemonLDAP::NG as a CAS server, with its demo accounts. It writes to the current directory only.
use strict;
use warnings;
use Cwd;
use JSON;
use Plack::Builder;

my $dir    = getcwd();
my $shared = '/usr/share/lemonldap-ng/portal';
mkdir "$dir/$_" for qw(conf sessions locks);

sub write_file {
    my ( $name, $text ) = @_;
    open my $file, '>', "$dir/$name" or die "$name: $!";
    print {$file} $text;
    close $file or die "$name: $!";
}

my %storage = (
    Directory      => "$dir/sessions",
    LockDirectory  => "$dir/locks",
    generateModule => 'Lemonldap::NG::Common::Apache::Session::Generate::SHA256',
);
my %settings = (
    cfgNum                     => 1,
    cfgDate                    => time,
    portal                     => "https://cas.ent.localhost:$ENV{ENT_PORT}/",
    domain                     => 'ent.localhost',
    securedCookie              => 1,
    key                        => 'a key for tests',
    authentication             => 'Demo',
    userDB                     => 'Same',
    passwordDB                 => 'Null',
    registerDB                 => 'Null',
    whatToTrace                => 'uid',
    locationRules              => { 'cas.ent.localhost' => { default => 'accept' } },
    issuerDBCASActivation      => 1,
    casAccessControlPolicy     => 'none',
    casBackChannelSingleLogout => 0,
    globalStorage              => 'Apache::Session::File',
    globalStorageOptions       => {%storage},
    persistentStorage          => 'Apache::Session::File',
    persistentStorageOptions   => {%storage},
    localSessionStorage        => 'Cache::FileCache',
    localSessionStorageOptions => { cache_root => "$dir/cache", namespace => 'sessions' },
);
write_file( 'conf/lmConf-1.json', encode_json( \%settings ) );
write_file( 'lemonldap-ng.ini',   <<"END" );
[all]
logger = Lemonldap::NG::Common::Logger::Std
logLevel = warn
[configuration]
type = File
dirName = $dir/conf
[portal]
staticPrefix = /static
templateDir = $shared/templates
languages = en
END

# The modules read this variable as they load.
$ENV{LLNG_DEFAULTCONFFILE} = "$dir/lemonldap-ng.ini";
require Lemonldap::NG::Portal::Main;

builder {
    enable 'Static', path => qr{^/static/},     root => "$shared/htdocs";
    enable 'Static', path => qr{^/javascript/}, root => '/usr/share';
    Lemonldap::NG::Portal::Main->run( {} );
};
