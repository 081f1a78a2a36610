# shellcheck shell=bash
# The part of `run` that understands the variables and paths of Bitnami's image of Kafka. `run` itself turns KAFKA_CFG_* into settings,
# which override everything here. Bitnami's default users, whose password is "bitnami", don't exist.

BITNAMI_VOLUME=/bitnami/kafka
BITNAMI_CONFIG=/opt/bitnami/kafka/config

declare -A bitnami=() # Bitnami's own variables, without KAFKA_
is_bitnami=           # set if the variables were written for Bitnami's image, so that its defaults apply
client_users=() client_passwords=()

# bitnami_file NAME: prints the path of a mounted file. It fails if there is none.
bitnami_file() {
    local dir
    for dir in "${bitnami[MOUNTED_CONF_DIR]-$BITNAMI_VOLUME/config}" "$BITNAMI_CONFIG"; do
        [ ! -f "$dir/$1" ] || { echo "$dir/$1" && return; }
    done
    return 1
}

# take_or_read NAME: like take, but NAME_FILE may name a file with the value.
take_or_read() {
    if take "$1_FILE"; then
        read_secret "$1_FILE" "$value"
        variables[$1]=$value
    fi
    take "$1"
}

bitnami_take_variables() {
    local name
    for name in BROKER_USER:CLIENT_USERS BROKER_PASSWORD:CLIENT_PASSWORDS KRAFT_CLUSTER_ID:CLUSTER_ID LOGS_DIRS:LOG_DIRS \
        SEGMENT_BYTES:LOG_SEGMENT_BYTES MAX_MESSAGE_BYTES:MESSAGE_MAX_BYTES; do # older names
        ! take_or_read "KAFKA_${name%:*}" || : "${variables[KAFKA_${name#*:}]:=$value}"
    done
    for name in OPTS CFG_SASL_ENABLED_MECHANISMS; do
        ! take_or_read "KAFKA_$name" || variables[KAFKA_$name]=$value
    done
    for name in CLIENT_USERS CLIENT_PASSWORDS {INTER_BROKER,CONTROLLER}_{USER,PASSWORD} CERTIFICATE_PASSWORD TLS_TYPE TLS_CLIENT_AUTH \
        TLS_TRUSTSTORE_FILE MOUNTED_CONF_DIR; do
        ! take_or_read "KAFKA_$name" || bitnami[$name]=$value
    done
    for name in "${!variables[@]}"; do
        case $name in
        KAFKA_TLS_*_CLIENT_AUTH) ! take "$name" || bitnami[${name#KAFKA_}]=$value ;;
        KAFKA_TLS_*) fail "$name is unknown. It isn't ignored, because it may ask for security" ;;
        KAFKA_CFG_PROCESS_ROLES | KAFKA_CFG_LISTENERS | KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP) is_bitnami=yes ;;
        KAFKA_ENABLE_KRAFT | KAFKA_SKIP_KRAFT_STORAGE_INIT | KAFKA_CLIENT_LISTENER* | KAFKA_CLIENT_SASL_MECHANISM | \
            KAFKA_ZOOKEEPER_@(PROTOCOL|USER|PASSWORD|TLS_*)) ! take "$name" || no_effect+=("$name") ;;
        esac
    done
    if [ ${#bitnami[@]} != 0 ] || bitnami_file certs/kafka.keystore.jks >/dev/null || bitnami_file certs/kafka.keystore.pem >/dev/null; then
        is_bitnami=yes
    fi

    ! take_or_read KAFKA_CLUSTER_ID || cluster_id=$value
    ! take_or_read KAFKA_INITIAL_CONTROLLERS || initial_controllers=$value
    [ -n "$file" ] || file=$(bitnami_file server.properties) || true
    if name=$(bitnami_file kafka_jaas.conf); then
        variables[KAFKA_OPTS]="-Djava.security.auth.login.config=$name ${variables[KAFKA_OPTS]-}"
    fi
    [ -z "$(ls /docker-entrypoint-initdb.d 2>/dev/null)" ] ||
        fail "the scripts in /docker-entrypoint-initdb.d are written for Bitnami's image, and weir doesn't run them. Remove them, and" \
            "set with variables what they set"
}

# Prints the name and the protocol of each listener that this node has or connects to.
list_listeners() {
    local map name protocol
    map=$(setting listener.security.protocol.map) map=,${map// /},
    for name in $(echo "$(setting listeners),$(setting advertised.listeners),$(setting controller.listener.names)" | tr , '\n' |
        sed 's/:.*//; s/ //g' | tr '[:lower:]' '[:upper:]' | sort -u); do
        protocol=$name
        [[ ${map^^} != *,$name:* ]] || protocol=${map^^} protocol=${protocol#*,"$name":} protocol=${protocol%%,*}
        echo "$name $protocol"
    done
}

add_tls_settings() {
    local type=${bitnami[TLS_TYPE]-JKS} path key name
    type=${type,,}
    if ! is_set ssl.keystore.location && ! is_set ssl.keystore.key && path=$(bitnami_file "certs/kafka.keystore.$type"); then
        if [ "$type" = pem ]; then
            key=$(bitnami_file certs/kafka.keystore.key) || fail "kafka.keystore.key is missing beside $path"
            settings[ssl.keystore.key]=$(<"$key") settings[ssl.keystore.certificate.chain]=$(<"$path")
        else
            settings[ssl.keystore.location]=$path
        fi
    fi
    if path=${bitnami[TLS_TRUSTSTORE_FILE]-$(bitnami_file "certs/kafka.truststore.$type")}; then
        set_default ssl.truststore.location "$path"
    fi
    if [ -n "${bitnami[CERTIFICATE_PASSWORD]-}" ]; then
        for name in key keystore truststore; do set_default "ssl.$name.password" "${bitnami[CERTIFICATE_PASSWORD]}"; done
    fi
    [ -z "${bitnami[TLS_CLIENT_AUTH]-}" ] || : "${settings[ssl.client.auth]=${bitnami[TLS_CLIENT_AUTH]}}"
}

# add_client_auth LISTENER PROTOCOL: by default, a listener that asks for no password asks for a certificate.
add_client_auth() {
    local name=listener.name.${1,,}.ssl.client.auth own=TLS_$1_CLIENT_AUTH
    if [ -n "${bitnami[$own]-}" ]; then
        : "${settings[$name]=${bitnami[$own]}}"
        unset "bitnami[$own]"
    elif [ "$2" = SSL ] && [ -z "$file${bitnami[TLS_CLIENT_AUTH]-}" ] && ! is_set ssl.client.auth; then
        set_default "$name" required
    fi
}

# jaas_option NAME VALUE
jaas_option() {
    local name=${1//\\/\\\\} value=${2//\\/\\\\}
    printf ' "%s"="%s"' "${name//\"/\\\"}" "${value//\"/\\\"}"
}

# add_scram_user MECHANISM NAME PASSWORD: the user is created when the directories are formatted.
add_scram_user() {
    [[ $2$3 != *,* ]] || fail "the name or the password of a SCRAM user has a comma, which isn't possible here"
    local user="$1=[name=$2,password=\"$3\"]"
    [[ " ${format_flags[*]} " == *" $user "* ]] || format_flags+=(--add-scram "$user")
}

# add_login_module LISTENER MECHANISM ROLE: ROLE is CLIENT, or INTER_BROKER or CONTROLLER if nodes log in on this listener, too.
add_login_module() {
    local name=listener.name.${1,,}.${2,,}.sasl.jaas.config user=${bitnami[$3_USER]-} password=${bitnami[$3_PASSWORD]-} module i
    case $2 in
    PLAIN) module="org.apache.kafka.common.security.plain.PlainLoginModule required" ;;
    SCRAM-*) module="org.apache.kafka.common.security.scram.ScramLoginModule required" ;;
    *) return 0 ;;
    esac
    if is_set "$name" || [[ ${KAFKA_OPTS-} == *-Djava.security.auth.login.config=* ]]; then
        return 0
    fi
    if [ "$3" != CLIENT ]; then
        [ -n "$password" ] || fail "nodes log in on the listener $1: set KAFKA_$3_USER and KAFKA_$3_PASSWORD. There is no default password"
        module+=$(jaas_option username "$user" && jaas_option password "$password")
        [ "$2" != PLAIN ] || module+=$(jaas_option "user_$user" "$password")
    fi
    if [ "$2" = PLAIN ] && [ "$3" != CONTROLLER ]; then
        for i in "${!client_users[@]}"; do
            [ "${client_users[i]}" = "$user" ] || module+=$(jaas_option "user_${client_users[i]}" "${client_passwords[i]}")
        done
    fi
    settings[$name]="$module;"
}

add_sasl_listener() {
    local role=CLIENT brokers mechanisms mechanism
    brokers=$(setting inter.broker.listener.name) brokers=${brokers:-$(setting security.inter.broker.protocol)}
    [ "$1" != "${brokers^^}" ] || role=INTER_BROKER
    if is_controller_listener "$1"; then
        role=CONTROLLER
        set_default "listener.name.${1,,}.sasl.enabled.mechanisms" "$(setting sasl.mechanism.controller.protocol)"
    fi
    mechanisms=$(setting "listener.name.${1,,}.sasl.enabled.mechanisms") mechanisms=${mechanisms:-$(setting sasl.enabled.mechanisms)}
    for mechanism in ${mechanisms//,/ }; do add_login_module "$1" "$mechanism" $role; done
}

# SCRAM's users are in the metadata, which the controllers create. Later starts keep the passwords off the command line.
add_scram_users() {
    local mechanism role i
    [ "$(setting process.roles)" != broker ] && ! is_set cluster.join && ! is_formatted || return 0
    for mechanism in SCRAM-SHA-256 SCRAM-SHA-512; do
        for role in INTER_BROKER CONTROLLER; do
            if [ "$(setting "sasl.mechanism.$(tr A-Z_ a-z. <<<$role).protocol")" = $mechanism ] && [ -n "${bitnami[${role}_PASSWORD]-}" ]; then
                add_scram_user $mechanism "${bitnami[${role}_USER]}" "${bitnami[${role}_PASSWORD]}"
            fi
        done
        [[ $(setting sasl.enabled.mechanisms) == *$mechanism* ]] || continue
        for i in "${!client_users[@]}"; do add_scram_user $mechanism "${client_users[i]}" "${client_passwords[i]}"; done
    done
    if [ ${#format_flags[@]} != 0 ] && [ -z "$cluster_id" ]; then
        is_only_controller && ! names_machines || fail "SCRAM's users are created with the cluster: give all containers the same KAFKA_CLUSTER_ID." \
            "\`weir random-uuid\` prints one"
        choose_cluster_id
    fi
}

read_client_users() {
    IFS=',; ' read -r -a client_users <<<"${bitnami[CLIENT_USERS]-${bitnami[CLIENT_PASSWORDS]+user}}"
    IFS=',; ' read -r -a client_passwords <<<"${bitnami[CLIENT_PASSWORDS]-}"
    [ ${#client_users[@]} = ${#client_passwords[@]} ] || fail "KAFKA_CLIENT_PASSWORDS must have one password for each of KAFKA_CLIENT_USERS"
    : "${bitnami[INTER_BROKER_USER]=user}" "${bitnami[CONTROLLER_USER]=controller_user}"
}

add_security_settings() {
    local listener protocol protocols=
    [ -n "$file" ] || set_default sasl.enabled.mechanisms PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    read_client_users
    while read -r listener protocol; do
        protocols+=" $protocol"
        [[ $protocol != SASL_* ]] || add_sasl_listener "$listener"
        add_client_auth "$listener" "$protocol"
    done < <(list_listeners)
    for listener in "${!bitnami[@]}"; do
        [[ $listener != TLS_*_CLIENT_AUTH ]] || no_effect+=("KAFKA_$listener (there is no such listener)")
    done

    if [[ $protocols == *SSL* ]]; then
        add_tls_settings
    elif [[ ${!bitnami[*]} =~ TLS_|CERTIFICATE_ ]]; then
        echo "Warning: KAFKA_TLS_* or KAFKA_CERTIFICATE_PASSWORD is set, but no listener uses SSL or SASL_SSL. Nothing is encrypted."
    fi
    if [[ $protocols == *SASL* ]] || [ "$(setting process.roles)" = controller ]; then
        add_scram_users
    elif [[ ${!bitnami[*]} =~ (CLIENT|BROKER|CONTROLLER)_PASSWORD ]]; then
        echo "Warning: passwords of users are set, but no listener uses SASL_PLAINTEXT or SASL_SSL. Nobody is asked for a password."
    fi
}

refuse_plaintext() {
    local listener protocol
    is_set listeners || is_secure || fail "ALLOW_PLAINTEXT_LISTENER forbids the default listener: set KAFKA_CFG_LISTENERS"
    while read -r listener protocol; do
        [ "$protocol" != PLAINTEXT ] || is_controller_listener "$listener" ||
            fail "the listener $listener uses PLAINTEXT, which ALLOW_PLAINTEXT_LISTENER forbids"
    done < <(list_listeners)
}

bitnami_add_settings() {
    local name allowed=${ALLOW_PLAINTEXT_LISTENER:-yes}
    # The mount decides where the records go. A stray variable must not move them out of their volume.
    if mountpoint -q /bitnami || mountpoint -q $BITNAMI_VOLUME || mountpoint -q $BITNAMI_VOLUME/data; then
        is_set log.dir || set_default log.dirs $BITNAMI_VOLUME/data
    fi
    [[ ${allowed,,} == @(yes|true|1) ]] || refuse_plaintext
    if [ -n "${initial_controllers-}" ] && ! is_set controller.quorum.voters && [ "$(setting process.roles)" != broker ]; then
        [ -n "$cluster_id" ] || fail "KAFKA_INITIAL_CONTROLLERS needs KAFKA_CLUSTER_ID"
        STORAGE_FORMAT_ARGS="--initial-controllers ${initial_controllers// /}"
    fi
    [ -n "$is_bitnami" ] || return 0
    if [ -z "$file" ] && is_set process.roles; then # as in the server.properties that Bitnami begins with
        for name in offsets.topic.replication.factor transaction.state.log.{replication.factor,min.isr}; do set_default "$name" 1; done
    fi
    if [ -z "$cluster_id" ] && [[ $(setting process.roles) == *controller* ]] && is_only_controller; then
        choose_cluster_id
    fi
    if ! is_secure; then
        add_security_settings
    elif [ ${#bitnami[@]} != 0 ]; then
        fail "secure=true makes its own certificates and users. Remove it, or these: $(printf 'KAFKA_%s ' "${!bitnami[@]}")"
    fi
}
