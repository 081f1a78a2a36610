#include "broker/server/secured.h"
#include "base/crypto.h"
#include "base/whole_file.h"
#include "config/rows.h"
#include "log/dir/dir.h"
#include <stdio.h>

enum { FILE_MAX = 64 * 1024, PASSWORD_BYTES = 16 };

#define ADMIN_IS_PLAIN "The user " SECURED_ADMIN " logs in by PLAIN"
#define PLAIN          "org.apache.kafka.common.security.plain.PlainLoginModule"
#define SCRAM          "org.apache.kafka.common.security.scram.ScramLoginModule"

/* Sets the node's error message and returns false. */
static bool fail_with_file_error(const struct secured_node *node, const char *name, enum err err)
{
    node->error->text =
        arena_printf(node->arena, "%s/%s can't be read or written: %s%s", node->dir, name, err_text(err),
                     err == E_ACCESS ? ". It must belong to the user that runs this node" : "");
    return false;
}

/* All files but the authority's certificate hold a secret. */
static bool write_file(const struct secured_node *node, const char *name, struct slice text)
{
    const bool is_public = strcmp(name, SECURED_CA_FILE) == 0;
    enum err err = log_dir_make(node->io, node->dir);

    if (!err)
        err = is_public ? whole_file_replace(node->io, node->dir, name, text)
                        : whole_file_replace_private(node->io, node->dir, name, text);
    return !err || fail_with_file_error(node, name, err);
}

/* Creates the text of authority.pem. A new cluster gets the admin user in its metadata. A cluster that already has data can't get a user
 * before it runs, so its nodes' settings define the user, for SASL PLAIN. This file records that choice, because all nodes have it. */
static void authority_make(const struct secured_node *node, struct bytes *to)
{
    struct log_meta meta;

    bytes_printf(
        to,
        "The certificate authority of a cluster of weir. All its nodes have this file. Whoever has it may do "
        "everything.\n");
    if (log_meta_read(node->io, node->dir, &meta) != E_NOENT)
        bytes_printf(to, ADMIN_IS_PLAIN ", because there was data before this file.\n");
    authority_create("weir authority", io_wall_ms(node->io) / 1000, to);
}

static bool authority_read(const struct secured_node *node, struct bytes *to)
{
    const char *path = arena_printf(node->arena, "%s/" SECURED_AUTHORITY_FILE, node->dir);
    enum err err = whole_file_read(node->io, path, FILE_MAX, to);

    if (err && err != E_NOENT)
        return fail_with_file_error(node, SECURED_AUTHORITY_FILE, err);
    if (!err)
        return true;
    if (node->creator) {
        node->error->text = arena_printf(
            node->arena,
            "the nodes of a secure cluster share one certificate authority, and this machine has no %s yet. "
            "%s creates the file when it starts: copy it from there to the same place here, readable for "
            "this node's user alone",
            path, node->creator);
        node->error->temporary = true;
        return false;
    }
    authority_make(node, to);
    return !node->writes || write_file(node, SECURED_AUTHORITY_FILE, bytes_slice(to));
}

/* Derives a user's password from the authority, so all nodes of the cluster have the same one. */
static const char *derive_password(struct arena *a, struct slice authority, const char *user)
{
    uint8_t secret[DIGEST_MAX];
    char *text = arena_alloc(a, 2 * PASSWORD_BYTES + 1);

    if (!authority_derive_secret(authority, user, secret))
        return NULL;
    for (int i = 0; i < PASSWORD_BYTES; i++)
        (void)snprintf(text + 2 * i, 3, "%02x", secret[i]);
    return text;
}

/* Appends multi-line text as one value of a properties file. */
static void append_multiline_value(struct bytes *to, struct slice text)
{
    struct slice line;

    while (slice_cut(&text, '\n', &line) && line.len) {
        bytes_add(to, line.p, line.len);
        if (text.p && text.len)
            bytes_printf(to, "\\n\\\n");
    }
    bytes_printf(to, "\n");
}

/* What the user admin needs to connect. */
struct admin_login {
    const char *password;
    bool scram;               /* false: PLAIN */
    struct slice certificate; /* of the authority */
};

static const char *mechanism_name(const struct admin_login *login)
{
    return login->scram ? "SCRAM-SHA-512" : "PLAIN";
}

static void print_java_properties(const struct admin_login *login, struct bytes *to)
{
    bytes_printf(to,
                 "# How the user " SECURED_ADMIN
                 " connects, for --command-config. Whoever has this file may do everything.\n"
                 "security.protocol=SASL_SSL\n"
                 "sasl.mechanism=%s\n"
                 "sasl.jaas.config=%s required username=\"" SECURED_ADMIN "\" password=\"%s\";\n"
                 "ssl.truststore.type=PEM\n"
                 "ssl.truststore.certificates=",
                 mechanism_name(login), login->scram ? SCRAM : PLAIN, login->password);
    append_multiline_value(to, login->certificate);
}

/* kcat reads no value of several lines, so the certificate needs a file of its own. */
static void print_librdkafka_properties(const struct admin_login *login, struct bytes *to)
{
    bytes_printf(to,
                 "# How the user " SECURED_ADMIN
                 " connects with librdkafka, as in `kcat -F FILE`. Whoever has this file may do everything.\n"
                 "security.protocol=SASL_SSL\n"
                 "sasl.mechanism=%s\n"
                 "sasl.username=" SECURED_ADMIN "\n"
                 "sasl.password=%s\n"
                 "# Copy " SECURED_CA_FILE
                 " into the directory in which the client runs, or write its whole path here.\n"
                 "ssl.ca.location=" SECURED_CA_FILE "\n",
                 mechanism_name(login), login->password);
}

static void print_certificate(const struct admin_login *login, struct bytes *to)
{
    bytes_add(to, login->certificate.p, login->certificate.len);
}

/* True if the files for clients were written for another authority. */
static bool is_authority_replaced(const struct secured_node *node, struct slice certificate)
{
    const char *path = arena_printf(node->arena, "%s/" SECURED_CA_FILE, node->dir);
    struct bytes old;
    bool replaced;

    bytes_init(&old, io_heap(node->io));
    replaced =
        whole_file_read(node->io, path, FILE_MAX, &old) == E_OK && !slice_eq(bytes_slice(&old), certificate);
    bytes_drop(&old);
    return replaced;
}

/* As long as the authority stays, an existing file isn't changed, because somebody may have edited it. The certificate is written last,
 * so that the next start completes an interrupted replacement. */
static bool write_client_files(const struct secured_node *node, const struct admin_login *login)
{
    static const struct {
        const char *name;
        void (*print)(const struct admin_login *login, struct bytes *to);
    } files[] = {{SECURED_CLIENT_FILE, print_java_properties},
                 {SECURED_LIBRDKAFKA_FILE, print_librdkafka_properties},
                 {SECURED_CA_FILE, print_certificate}};
    const bool replaced = is_authority_replaced(node, login->certificate);
    bool ok = true;

    for (size_t i = 0; ok && i < sizeof(files) / sizeof(files[0]); i++) {
        struct bytes text;
        struct file *had;
        enum err err =
            file_open(node->io, arena_printf(node->arena, "%s/%s", node->dir, files[i].name), 0, &had);

        if (err && err != E_NOENT)
            return fail_with_file_error(node, files[i].name, err);
        if (!err)
            file_unref(had);
        if (!node->writes || (!err && !replaced))
            continue;
        bytes_init(&text, io_heap(node->io));
        files[i].print(login, &text);
        ok = write_file(node, files[i].name, bytes_slice(&text));
        bytes_drop(&text);
    }
    return ok;
}

static void add_setting(struct arena *a, struct secured *out, const char *name, const char *value)
{
    out->v[out->n++] = arena_printf(a, "%s=%s", name, value);
}

static const char *bytes_to_string(struct arena *a, const struct bytes *b)
{
    return arena_str(a, bytes_slice(b));
}

static void add_sasl_and_acl_settings(struct arena *a, struct secured *out, const char *node_password,
                                      bool scram)
{
    const char *admin = scram ? "" : arena_printf(a, " user_" SECURED_ADMIN "=\"%s\"", out->password);

    add_setting(
        a, out, "listener.security.protocol.map",
        "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL");
    add_setting(a, out, "sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN");
    add_setting(a, out, "sasl.mechanism.inter.broker.protocol", "PLAIN");
    add_setting(a, out, "sasl.mechanism.controller.protocol", "PLAIN");
    add_setting(a, out, "sasl.jaas.config",
                arena_printf(a,
                             PLAIN " required username=\"" SECURED_NODE
                                   "\" password=\"%s\" user_" SECURED_NODE "=\"%s\"%s;",
                             node_password, node_password, admin));
    add_setting(a, out, "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    add_setting(a, out, "super.users", "User:" SECURED_ADMIN ";User:" SECURED_NODE);
}

bool secured_prepare(const struct secured_node *node, struct secured *out)
{
    struct bytes authority, key, certificate, trusted;
    const char *node_password;
    bool ok, scram;

    *out = (struct secured){.client = arena_printf(node->arena, "%s/" SECURED_CLIENT_FILE, node->dir)};
    bytes_init(&authority, io_heap(node->io));
    bytes_init(&key, io_heap(node->io));
    bytes_init(&certificate, io_heap(node->io));
    bytes_init(&trusted, io_heap(node->io));
    ok = authority_read(node, &authority);
    if (ok && !(authority_certificate(bytes_slice(&authority), &trusted) &&
                authority_issue(bytes_slice(&authority), SECURED_NODE, node->hosts,
                                io_wall_ms(node->io) / 1000, &key, &certificate))) {
        node->error->text =
            arena_printf(node->arena,
                         "%s/" SECURED_AUTHORITY_FILE
                         " can't issue a certificate for %s: the file is damaged, or a name is invalid",
                         node->dir, node->hosts);
        ok = false;
    }
    if (ok) {
        out->password = derive_password(node->arena, bytes_slice(&authority), SECURED_ADMIN);
        node_password = derive_password(node->arena, bytes_slice(&authority), SECURED_NODE);
        scram = !memmem(authority.p, authority.len, ADMIN_IS_PLAIN, strlen(ADMIN_IS_PLAIN));
        ok = write_client_files(node, &(struct admin_login){out->password, scram, bytes_slice(&trusted)});
    }
    if (ok) {
        add_setting(node->arena, out, "ssl.keystore.key", bytes_to_string(node->arena, &key));
        add_setting(node->arena, out, "ssl.keystore.certificate.chain",
                    bytes_to_string(node->arena, &certificate));
        add_setting(node->arena, out, "ssl.truststore.certificates", bytes_to_string(node->arena, &trusted));
        add_sasl_and_acl_settings(node->arena, out, node_password, scram);
    }
    bytes_drop(&authority);
    bytes_drop(&key);
    bytes_drop(&certificate);
    bytes_drop(&trusted);
    return ok;
}
