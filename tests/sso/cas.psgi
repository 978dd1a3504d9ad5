# LemonLDAP::NG as a CAS server and an OpenID Connect provider, with its demo accounts. It writes
# to the current directory only.
use strict;
use warnings;
use Crypt::OpenSSL::RSA;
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

sub client {
    my ($name) = @_;
    my $origin = "https://$name.ent.localhost:$ENV{ENT_PORT}";
    return {
        oidcRPMetaDataOptionsClientID               => $name,
        oidcRPMetaDataOptionsClientSecret           => 'secret',
        oidcRPMetaDataOptionsIDTokenSignAlg         => 'RS256',
        oidcRPMetaDataOptionsBypassConsent          => 1,
        oidcRPMetaDataOptionsRedirectUris           => "$origin/redirect_uri",
        oidcRPMetaDataOptionsPostLogoutRedirectUris => "$origin/",
        oidcRPMetaDataOptionsLogoutType             => 'front',
        oidcRPMetaDataOptionsLogoutUrl              => "$origin/redirect_uri?logout=get",
    };
}

if ( my @clients = grep { $ENV{ uc($_) . '_PORT' } } qw(mail marks) ) {
    my $key = Crypt::OpenSSL::RSA->generate_key(2048);
    %settings = (
        %settings,
        issuerDBOpenIDConnectActivation => 1,
        oidcServicePrivateKeySig        => $key->get_private_key_string,
        oidcServicePublicKeySig         => $key->get_public_key_x509_string,
        oidcServiceKeyIdSig             => 'tests',
        oidcRPMetaDataOptions           => { map { $_ => client($_) } @clients },
        oidcRPMetaDataExportedVars      => { map { $_ => {} } @clients },

        # A form that has expired would hide a password that the gate delivers late.
        formTimeout    => 3600,
        issuersTimeout => 3600,
    );
}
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
