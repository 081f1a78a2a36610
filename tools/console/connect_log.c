#include "tools/console/connect_log.h"
#include "base/text/text.h"
#include <stdio.h>
#include <stdlib.h>

/* The errors that librdkafka's log lines stand for. The first row whose words occur in a line applies. The
 * rows have only words that all versions of librdkafka use. */
static const struct {
    const char *words;
    enum err err;
} causes[] = {
    {"Failed to resolve", E_NOENT},
    {"Unsupported SASL mechanism", E_UNSUPPORTED_SASL_MECHANISM},
    {"not valid in current SASL state", E_ILLEGAL_SASL_STATE},
    {"SASL authentication error", E_SASL_AUTHENTICATION_FAILED},
    {"Connection refused", E_REFUSED},
    {"timed out", E_TIMEOUT},
    {"Invalid response size", E_MALFORMED},
    {"wrong version number", E_MALFORMED},
    {"SSL alert", E_TLS},
    {"Disconnected", E_EOF},
    {"unexpected eof", E_EOF},
    {"Connection reset", E_RESET},
    {"in state SSL_HANDSHAKE", E_TLS},
};

static enum err find_cause(const char *text)
{
    for (size_t i = 0; i < sizeof(causes) / sizeof(causes[0]); i++)
        if (strcasestr(text, causes[i].words))
            return causes[i].err;
    return E_IO;
}

static const char *text_after(const char *text, const char *words)
{
    const char *found = strstr(text, words);

    return found ? found + strlen(words) : NULL;
}

/* Reads "PROTOCOL://HOST:PORT/ID: ", which lacks the protocol if that is PLAINTEXT. Returns the rest of the
 * line, or NULL. */
static const char *parse_broker_name(const char *line, struct connect_error *out)
{
    const char *rest = text_after(line, ": ");
    const char *host = text_after(line, "://");
    int64_t id;

    if (!rest)
        return NULL;
    host = host && host < rest ? host : line;
    const char *slash = memchr(host, '/', (size_t)(rest - host));
    /* A connection to a coordinator has no "/ID". Its broker's own connection reports the same failure. */
    if (!slash)
        return NULL;
    (void)snprintf(out->address, sizeof(out->address), "%.*s", (int)(slash - host), host);
    const struct slice id_text = slice_of(slash + 1, (size_t)(rest - slash - 3)); /* between "/" and ": " */
    out->node = slice_int(id_text, 0, INT32_MAX, &id) ? (int32_t)id : -1;
    return rest;
}

/* Copies the reason without librdkafka's words before and after it. */
static void set_detail(struct connect_error *out, const char *text)
{
    const char *from = text_after(text, "SASL authentication error: ");

    if (!from)
        from = text_after(text, "Unsupported SASL mechanism: ");
    if (!from)
        from = text;
    const char *end = strstr(from, " (after ");
    (void)snprintf(out->detail, sizeof(out->detail), "%.*s", (int)(end ? (size_t)(end - from) : strlen(from)),
                   from);
}

/* Collects what connect_problem_of() needs to know about the failure. `text` is the part of `line` after the
 * broker's name. */
static struct connect_facts read_facts(const char *line, const char *text, bool first_contact)
{
    const enum err err = find_cause(text);
    struct connect_facts f = {
        .err = err,
        .tls_fault = TLS_FAULT_OTHER,
        .resolving = err == E_NOENT,
        .uses_tls = slice_starts_with(SLICE(line), "ssl://") || slice_starts_with(SLICE(line), "sasl_ssl://"),
        .logs_in = slice_starts_with(SLICE(line), "sasl_ssl://") ||
                   slice_starts_with(SLICE(line), "sasl_plaintext://"),
        .first_contact = first_contact,
        .has_versions = !strstr(text, "in state APIVERSION_QUERY"),
        .got_tls_alert = strstr(text, "Invalid response size 3525") != NULL, /* an alert begins with 0x1503 */
    };

    if (strstr(text, "in state SSL_HANDSHAKE") && (err == E_EOF || err == E_RESET || err == E_MALFORMED)) {
        f.err = E_TLS;
        f.tls_fault = TLS_FAULT_NO_HANDSHAKE;
    }
    return f;
}

bool connect_log_parse(const char *facility, const char *line, bool first_contact, struct connect_error *out)
{
    *out = (struct connect_error){.err = E_TLS};
    const char *text = parse_broker_name(line, out);
    if (!text)
        return false;
    const char *verdict = strcmp(facility, "SSLCERTVRFY") == 0 ? text_after(text, CONNECT_LOG_VERDICT) : NULL;
    if (verdict) {
        out->problem = connect_problem_of_tls(
            tls_fault_of_verdict(strtol(verdict, NULL, 10), out->detail, sizeof(out->detail)));
        return true;
    }
    /* A refused certificate was already reported by the line with OpenSSL's verdict, which says more. */
    if (strcmp(facility, "FAIL") != 0 || strstr(text, "certificate verify failed"))
        return false;
    const struct connect_facts facts = read_facts(line, text, first_contact);
    out->err = facts.err;
    out->problem = connect_problem_of(&facts);
    set_detail(out, text);
    return true;
}
