# shellcheck shell=bash
# The settings, programs and steps that `run` and `release` share.

# The waiting room's proxies and browser; the wiki; SAML, CAS and OpenID Connect; the libraries'
# packages and servers; their linters; stubs for Java and Go; a machine for the Debian package;
# faults of disks and networks.
PACKAGES=(nginx haproxy caddy apache2-bin prometheus chromium curl
    dokuwiki php-cli php-cgi
    simplesamlphp php-xml php-mbstring openssl
    lemonldap-ng-fastcgi-server
    lib{lemonldap-ng-portal,plack,io-string,xml-simple,gd-securityimage,image-magick}-perl
    libapache2-mod-auth-openidc lib{string-random,crypt-openssl-bignum}-perl
    default-jdk-headless maven libmaven-{compiler,jar,resources}-plugin-java junit5 tomcat10
    libgoogle-gson-java composer php-curl php-zip php-fpm libfcgi-bin faketime
    checkstyle php-codesniffer shellcheck
    protobuf-compiler{,-grpc-java-plugin} protoc-gen-go{,-grpc}
    lib{grpc,protobuf,netty,netty-tcnative,perfmark,guava,geronimo-annotation-1.3-spec}-java
    mmdebstrap systemd-container lintian
    strace e2fsprogs iproute2 patch)

# With CI set, a test that lacks a program or a permission fails instead of skipping itself.
export CI=true
# Nothing is built twice here, so incremental builds would only cost time.
export CARGO_INCREMENTAL=0 CARGO_TERM_COLOR=never

tools=$(mktemp -d)
PATH=$tools/bin:$PATH
trap 'jobs -pr | xargs -I {} kill -- -{}; rm -rf "$tools"' EXIT

# Runs a command, and notes its time for `summary`.
step() {
    local name=$1 began=$SECONDS
    shift
    echo "== $name"
    "$@"
    printf '%5d s  %s\n' $((SECONDS - began)) "$name" >>"$tools/times"
}

summary() {
    echo "== passed in $SECONDS s; some steps overlap"
    cat "$tools/times"
}

# Runs a command beside the steps that follow, until `await` prints its output.
declare -A lanes
start() {
    set -m # so that a failure elsewhere ends the lane with its children
    "${@:2}" </dev/null >"$tools/$1.log" 2>&1 &
    set +m
    lanes[$1]=$!
}

await() {
    local code=0
    wait "${lanes[$1]}" || code=$?
    cat "$tools/$1.log"
    return "$code"
}

# Gives the calling lane only the processor time that the tests of real processes leave.
be_nice() {
    # Unlike with `nice`, a test that wakes up takes the core at once.
    chrt --idle --pid 0 "$BASHPID"
}

# Installs what is missing, as root on Debian. Elsewhere, the tests name what they lack.
prepare_machine() {
    if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
        git fetch --quiet --unshallow
    fi
    if [ "$(id -u)" -eq 0 ] && command -v apt-get >/dev/null; then
        apt-get update -qq
        # At this runlevel Debian's packages start no service.
        RUNLEVEL=1 DEBIAN_FRONTEND=noninteractive \
            apt-get install -y -qq --no-install-recommends --no-upgrade "${PACKAGES[@]}"
    fi
    cargo nextest show-config version || install_tool cargo-nextest@0.9.155
}

# A tool runs for seconds: optimising it would take longer than it saves.
install_tool() {
    cargo install --quiet --locked --debug --root "$tools" --config profile.dev.debug=false \
        --config profile.dev.debug-assertions=false --config profile.dev.codegen-units=4 \
        --config profile.dev.opt-level=0 --config 'profile.dev.package."*".opt-level=0' "$@"
}

# Runs the tests that nextest's flags choose. `.config/nextest.toml` has the groups.
nextest() {
    cargo nextest run --locked --workspace "$@"
}

# nextest's filters for the tiers that tests name in their `ignore` attributes.
upgrade_tier=$(python3 .ci/tier.py upgrade)
release_tier=$(python3 .ci/tier.py release)
manual_tier=$(python3 .ci/tier.py manual)

# The files that define stored formats and protocols, and the tests of upgrades.
FORMATS=(proto tests/kit/src/releases.rs tests/{cluster,gate}/upgrade*.rs
    crates/quota/src/{codec.rs,messages,snapshot} crates/store/src
    crates/node/src/raft/{encoding.rs,network,version.rs} crates/node/src/history/day_file.rs
    crates/client/src/{lease/file.rs,tokens} crates/front_end/src/{gates/messages.rs,tokens}
    crates/gate/src/region/{messages,transport}.rs)
CHECKED_FORMATS=.ci/checked_formats

# Prints a checksum of these files, and of the version of Raft's library.
formats() {
    {
        find "${FORMATS[@]}" -type f -print0 | LC_ALL=C sort -z | xargs -0 cat
        grep -A 1 '^name = "openraft"$' Cargo.lock
    } | git hash-object --stdin
}

# Whether `upgrade` has yet to pass with today's formats and protocols.
formats_have_changed() {
    [ "$(formats)" != "$(cat "$CHECKED_FORMATS")" ]
}

# Runs the ignored tests of the tier `long` that a filter chooses, and those of `upgrade` if needed.
long_tests() {
    local filter="($1) - $release_tier - $manual_tier"
    formats_have_changed || filter+=" - $upgrade_tier"
    nextest --run-ignored only -E "$filter"
}

# Builds outside the tests' directory start from its dependencies. Inside it, they would hold the
# lock that the tests need, and replace their programs.
copy_build_to() {
    mkdir -p "$1"
    [ -d "$1/debug" ] || cp -a target/debug "$1"
    # Otherwise the gigabytes would stall the syncs of the first tests.
    sync --file-system "$1"
}
