#include "broker/server/secured.h"
#include "base/check.h"
#include "base/crypto/crypto.h"
#include "base/text/text.h"
#include "base/whole_file.h"
#include "config/providers.h"
#include "config/rows.h"
#include "log/dir/dir.h"

enum { FILE_MAX = 64 * 1024 };

#define PLAIN "org.apache.kafka.common.security.plain.PlainLoginModule"
#define SCRAM "org.apache.kafka.common.security.scram.ScramLoginModule"

/* All that a node takes from the authority. Each is a text, and a file of secure.credentials.dir. */
enum credential {
    NODE_KEY,
    NODE_CHAIN,
    NODE_TRUST, /* the authorities' certificates, without those above them */
    CLIENT_TRUST,
    NODE_PASSWORD,
    ADMIN_PASSWORD,
    /* The passwords that follow from the second authority. They are empty if there is none. */
    OTHER_NODE_PASSWORD,
    OTHER_ADMIN_PASSWORD,
    CREDENTIALS
};
static const char *const credential_files[CREDENTIALS] = {[NODE_KEY] = "node.key",
                                                          [NODE_CHAIN] = "node.crt",
                                                          [NODE_TRUST] = "authority.crt",
                                                          [CLIENT_TRUST] = SECURED_CA_FILE,
                                                          [NODE_PASSWORD] = "node.password",
                                                          [ADMIN_PASSWORD] = "admin.password",
                                                          [OTHER_NODE_PASSWORD] = "other-node.password",
                                                          [OTHER_ADMIN_PASSWORD] = "other-admin.password"};
struct credentials {
    const char *text[CREDENTIALS];
    bool scram; /* as in struct secured */
};

/* Sets the node's error message and returns false. */
static bool fail_with_file_error(const struct secured_node *node, const char *dir, const char *name,
                                 enum err err)
{
    node->error->text =
        arena_printf(node->arena, "%s/%s can't be read or written: %s%s", dir, name, err_text(err),
                     err == E_ACCESS ? ". It must belong to the user that runs this node" : "");
    return false;
}

/* Writes a file into the metadata directory. Only the node's user may read it, because all files but the
 * authority's certificate hold a secret. */
static bool write_file(const struct secured_node *node, const char *name, struct slice text)
{
    const bool is_public = strcmp(name, SECURED_CA_FILE) == 0;
    enum err err = log_dir_make(node->io, node->dir);

    if (!err && is_public)
        err = whole_file_replace(node->io, node->dir, name, text);
    else if (!err)
        err = whole_file_replace_private(node->io, node->dir, name, text);
    return !err || fail_with_file_error(node, node->dir, name, err);
}

/* Creates the text of authority.pem. A new cluster gets the admin user in its metadata. A cluster that
 * already has data can't get a user before it runs, so its nodes' settings define the user, for SASL PLAIN. */
static void authority_make(const struct secured_node *node, struct bytes *to)
{
    const bool has_data = log_meta_read(node->io, node->dir, &(struct log_meta){0}) != E_NOENT;
    struct authorities all = {0};
    struct arena keys;

    arena_init(&keys, io_heap(node->io), SIZE_MAX);
    authorities_add_new(&keys, &all, has_data, io_wall_ms(node->io) / 1000);
    const struct slice text = authorities_text(&keys, &all);

    bytes_add(to, text.p, text.len);
    arena_drop(&keys);
}

/* Reads authority.pem. If the file is missing, the cluster's first machine creates it, and the other machines
 * must be given a copy. */
static bool authority_read(const struct secured_node *node, struct bytes *to)
{
    const char *path = arena_printf(node->arena, "%s/" SECURED_AUTHORITY_FILE, node->dir);
    enum err err = whole_file_read(node->io, path, FILE_MAX, to);

    if (err && err != E_NOENT)
        return fail_with_file_error(node, node->dir, SECURED_AUTHORITY_FILE, err);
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

/* ---- files that the operator supplies ---- */

static bool has_supplied_files(const struct secured_node *node)
{
    return node->authority_files.p || node->password_file || node->credentials_dir;
}

/* Appends the file and a line end. */
static bool read_supplied_file(const struct secured_node *node, enum config_id setting, const char *path,
                               struct bytes *to)
{
    const enum err err = whole_file_read(node->io, path, FILE_MAX, to);

    if (err)
        node->error->text =
            arena_printf(node->arena, "%s: %s can't be read: %s%s", config_row(setting)->name, path,
                         err_text(err), err == E_ACCESS ? ". In a pod, set securityContext.fsGroup" : "");
    bytes_printf(to, "\n");
    return !err;
}

static bool read_supplied_authority(const struct secured_node *node, struct bytes *to)
{
    struct slice rest = node->authority_files, path;

    while (slice_cut(&rest, ',', &path))
        if (!read_supplied_file(node, C_secure_authority_files, arena_str(node->arena, slice_trim(path)), to))
            return false;
    return true;
}

/* True if the password means the same in the settings of every client, where it is inserted as it is. */
static bool needs_no_escapes(struct slice password)
{
    for (size_t i = 0; i < password.len; i++)
        if (password.p[i] < ' ' || password.p[i] > '~' || strchr("\"\\", password.p[i]))
            return false;
    return slice_trim(password).len == password.len && !config_has_reference(password);
}

static const char *read_supplied_password(const struct secured_node *node)
{
    struct bytes text;

    bytes_init(&text, io_heap(node->io));
    const bool ok = read_supplied_file(node, C_secure_admin_password_file, node->password_file, &text);
    const struct slice password = arena_copy(node->arena, config_without_line_end(bytes_slice(&text)));
    bytes_drop(&text);
    if (!ok)
        return NULL;
    if (password.len > 0 && needs_no_escapes(password))
        return arena_str(node->arena, password);
    node->error->text = arena_printf(node->arena,
                                     "secure.admin.password.file: %s must have one line of printable ASCII, "
                                     "without \", \\, ${...} and blanks at its ends",
                                     node->password_file);
    return NULL;
}

/* ---- what follows from the authority ---- */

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
    struct slice certificate; /* of the authority, or of both authorities */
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

/* True if the file exists and has another text. */
static bool file_differs(const struct secured_node *node, const char *name, struct slice text)
{
    const char *path = arena_printf(node->arena, "%s/%s", node->dir, name);
    struct bytes old;

    bytes_init(&old, io_heap(node->io));
    const bool differs =
        whole_file_read(node->io, path, FILE_MAX, &old) == E_OK && !slice_eq(bytes_slice(&old), text);

    bytes_drop(&old);
    return differs;
}

/* Writes the files with which the user admin connects. As long as the login can't have changed, an existing
 * file stays, because somebody may have edited it. The certificate is written last, so that the next start
 * completes an interrupted replacement. A usual start writes nothing, so it works on a full disk. */
static bool write_client_files(const struct secured_node *node, const struct admin_login *login)
{
    static const struct {
        const char *name;
        void (*print)(const struct admin_login *login, struct bytes *to);
    } files[] = {{SECURED_CLIENT_FILE, print_java_properties},
                 {SECURED_LIBRDKAFKA_FILE, print_librdkafka_properties},
                 {SECURED_CA_FILE, print_certificate}};
    const bool may_be_stale =
        has_supplied_files(node) || file_differs(node, SECURED_CA_FILE, login->certificate);
    bool ok = true;

    for (size_t i = 0; ok && i < sizeof(files) / sizeof(files[0]); i++) {
        struct bytes text;
        struct file *had;
        enum err err =
            file_open(node->io, arena_printf(node->arena, "%s/%s", node->dir, files[i].name), 0, &had);

        if (err && err != E_NOENT)
            return fail_with_file_error(node, node->dir, files[i].name, err);
        const bool exists = !err;

        if (exists)
            file_unref(had);
        const bool may_need_writing = !exists || may_be_stale;

        if (!node->writes || !may_need_writing)
            continue;
        bytes_init(&text, io_heap(node->io));
        files[i].print(login, &text);
        if (!exists || file_differs(node, files[i].name, bytes_slice(&text)))
            ok = write_file(node, files[i].name, bytes_slice(&text));
        bytes_drop(&text);
    }
    return ok;
}

/* ---- the credentials ---- */

static const char *bytes_to_string(struct arena *a, const struct bytes *b)
{
    return arena_str(a, bytes_slice(b));
}

static bool parse_authorities(const struct secured_node *node, struct arena *keys, struct slice text,
                              struct authorities *out)
{
    if (authorities_parse(keys, text, out))
        return true;
    if (node->authority_files.p)
        node->error->text = "secure.authority.files must have a private key without a password, and its "
                            "certificate, which must be that of an authority (CA:TRUE), both as PEM. While "
                            "the authority is being replaced, the files have two such pairs";
    else
        node->error->text = arena_printf(
            node->arena, "%s/" SECURED_AUTHORITY_FILE " can't issue a certificate: the file is damaged",
            node->dir);
    return false;
}

/* Issues this node's key and certificate, and derives whom nodes and clients trust. */
static bool issue_certificates(const struct secured_node *node, const struct authorities *all,
                               struct credentials *out)
{
    struct arena *a = node->arena;
    struct heap *heap = io_heap(node->io);
    struct bytes key = {.heap = heap}, chain = {.heap = heap}, client_trust = {.heap = heap};
    const bool ok =
        authority_issue(all->v[0].pem, SECURED_NODE, node->hosts, io_wall_ms(node->io) / 1000, &key, &chain);

    if (ok) {
        each (authority, *all)
            authority_chain(authority->pem, &client_trust);
        out->text[NODE_KEY] = bytes_to_string(a, &key);
        out->text[NODE_CHAIN] = bytes_to_string(a, &chain);
        out->text[NODE_TRUST] = authorities_certificates(a, all);
        out->text[CLIENT_TRUST] = bytes_to_string(a, &client_trust);
    } else {
        node->error->text =
            arena_printf(a, "the authority can't issue a certificate for %s: a name is invalid", node->hosts);
    }
    bytes_drop(&key);
    bytes_drop(&chain);
    bytes_drop(&client_trust);
    return ok;
}

static bool is_admin_in_metadata(const struct secured_node *node, const struct authority *authority)
{
    return !has_supplied_files(node) && !authority->admin_is_plain;
}

static bool issue_passwords(const struct secured_node *node, const struct authorities *all,
                            struct credentials *out)
{
    const struct authority *used = &all->v[0], *other = all->n > 1 ? &all->v[1] : NULL;
    struct arena *a = node->arena;

    out->scram = is_admin_in_metadata(node, used);
    out->text[NODE_PASSWORD] = authority_password(a, used, SECURED_NODE);
    out->text[OTHER_NODE_PASSWORD] = other ? authority_password(a, other, SECURED_NODE) : "";
    out->text[OTHER_ADMIN_PASSWORD] = "";
    if (node->password_file) {
        out->text[ADMIN_PASSWORD] = read_supplied_password(node);
        return out->text[ADMIN_PASSWORD] != NULL;
    }
    out->text[ADMIN_PASSWORD] = authority_password(a, used, SECURED_ADMIN);
    /* The operator may have changed or deleted a password in the metadata, so PLAIN must not revive it. */
    if (other && !is_admin_in_metadata(node, other))
        out->text[OTHER_ADMIN_PASSWORD] = authority_password(a, other, SECURED_ADMIN);
    return true;
}

static bool credentials_issue(const struct secured_node *node, struct credentials *out)
{
    struct bytes text = {.heap = io_heap(node->io)};
    struct authorities all;
    struct arena keys; /* node->arena would keep the authorities' keys while the node runs */
    bool ok;

    arena_init(&keys, text.heap, SIZE_MAX);
    if (node->authority_files.p)
        ok = read_supplied_authority(node, &text);
    else
        ok = authority_read(node, &text);
    ok = ok && parse_authorities(node, &keys, bytes_slice(&text), &all) &&
         issue_certificates(node, &all, out) && issue_passwords(node, &all, out);
    arena_drop(&keys);
    bytes_drop(&text);
    return ok;
}

static bool credentials_write(const struct secured_node *node, const struct credentials *c)
{
    const char *dir = node->credentials_dir;

    for (int i = 0; i < CREDENTIALS; i++) {
        const enum err err =
            whole_file_replace_private(node->io, dir, credential_files[i], SLICE(c->text[i]));

        if (err)
            return fail_with_file_error(node, dir, credential_files[i], err);
    }
    return true;
}

static bool credentials_read(const struct secured_node *node, struct credentials *out)
{
    const char *dir = node->credentials_dir;

    for (int i = 0; i < CREDENTIALS; i++) {
        const char *path = arena_printf(node->arena, "%s/%s", dir, credential_files[i]);
        struct bytes text;

        bytes_init(&text, io_heap(node->io));
        const enum err err = whole_file_read(node->io, path, FILE_MAX, &text);
        out->text[i] = text.len ? bytes_to_string(node->arena, &text) : "";
        bytes_drop(&text);
        if (err && err != E_NOENT)
            return fail_with_file_error(node, dir, credential_files[i], err);
        if (!*out->text[i] && i < OTHER_NODE_PASSWORD) {
            node->error->text =
                arena_printf(node->arena,
                             "secure.credentials.dir: %s is missing or empty. Run `weir server "
                             "--issue-credentials` with the same settings first",
                             path);
            return false;
        }
    }
    return true;
}

/* ---- the settings ---- */

static void add_setting(struct arena *a, struct secured *out, const char *name, const char *value)
{
    out->v[out->n++] = arena_printf(a, "%s=%s", name, value);
}

/* Returns an option of the login module for PLAIN, or "" if the password is empty. */
static const char *password_option(struct arena *a, const char *name, const char *password)
{
    return *password ? arena_printf(a, " %s=\"%s\"", name, password) : "";
}

static const char *login_module_text(struct arena *a, const struct credentials *c)
{
    return arena_printf(a, PLAIN " required username=\"" SECURED_NODE "\" password=\"%s\"%s%s%s%s;",
                        c->text[NODE_PASSWORD],
                        password_option(a, "user_" SECURED_NODE, c->text[NODE_PASSWORD]),
                        password_option(a, "user_" SECURED_ADMIN, c->scram ? "" : c->text[ADMIN_PASSWORD]),
                        password_option(a, "other_password_" SECURED_NODE, c->text[OTHER_NODE_PASSWORD]),
                        password_option(a, "other_password_" SECURED_ADMIN, c->text[OTHER_ADMIN_PASSWORD]));
}

static void add_settings(struct arena *a, const struct credentials *c, struct secured *out)
{
    add_setting(a, out, "ssl.keystore.key", c->text[NODE_KEY]);
    add_setting(a, out, "ssl.keystore.certificate.chain", c->text[NODE_CHAIN]);
    add_setting(a, out, "ssl.truststore.certificates", c->text[NODE_TRUST]);
    add_setting(a, out, "sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN");
    add_setting(a, out, "sasl.mechanism.inter.broker.protocol", "PLAIN");
    add_setting(a, out, "sasl.mechanism.controller.protocol", "PLAIN");
    add_setting(a, out, "sasl.jaas.config", login_module_text(a, c));
    add_setting(a, out, "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    add_setting(a, out, "super.users", "User:" SECURED_ADMIN ";User:" SECURED_NODE);
}

/* With secure.credentials.dir, an earlier run with --issue-credentials has stored the credentials. Otherwise
 * they are issued now. */
static bool credentials_get(const struct secured_node *node, struct credentials *out)
{
    if (node->credentials_dir && !node->issues)
        return credentials_read(node, out);
    return credentials_issue(node, out);
}

bool secured_prepare(const struct secured_node *node, struct secured *out)
{
    struct credentials c = {0};

    ASSERT(node->credentials_dir || !node->issues);
    *out = (struct secured){.client = arena_printf(node->arena, "%s/" SECURED_CLIENT_FILE, node->dir)};
    if (!credentials_get(node, &c))
        return false;
    out->password = c.text[ADMIN_PASSWORD];
    out->scram = c.scram;
    add_settings(node->arena, &c, out);
    if (node->issues)
        return credentials_write(node, &c);
    return write_client_files(node,
                              &(struct admin_login){out->password, c.scram, SLICE(c.text[CLIENT_TRUST])});
}
