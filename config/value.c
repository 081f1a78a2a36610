/* Parses, checks and formats the values of settings. The setting's row in config.def has the rules. */
#include "base/reason.h"
#include "base/text/duration.h"
#include "base/text/regex.h"
#include "config/offset_reset.h"
#include "config/rows.h"
#include "metadata/balancing.h"
#include <ctype.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { KAFKA_3_SEGMENT_BYTES_MIN = 14 };

/* Takes the next element of a list from `rest`, without the spaces around it. Skips empty ones. */
static bool next_element(struct slice *rest, struct slice *one)
{
    while (slice_cut(rest, ',', one))
        if ((*one = slice_trim(*one)).len > 0)
            return true;
    return false;
}

static bool is_among(const char *words, bool caseless, struct slice s)
{
    struct slice rest = SLICE(words), word;

    while (slice_cut(&rest, ',', &word)) {
        if (slice_eq(word, s))
            return true;
        if (caseless && word.len == s.len && strncasecmp((const char *)word.p, (const char *)s.p, s.len) == 0)
            return true;
    }
    return false;
}

bool config_parse_host_port(struct slice text, struct slice *host, uint16_t *port)
{
    int64_t n;
    size_t at = text.len;

    while (at > 0 && text.p[at - 1] != ':')
        at--;
    if (at == 0 || !slice_int(slice_of(text.p + at, text.len - at), 0, 65535, &n))
        return false;
    *port = (uint16_t)n;
    *host = slice_of(text.p, at - 1);
    if (host->len >= 2 && host->p[0] == '[' && host->p[host->len - 1] == ']')
        *host = slice_of(host->p + 1, host->len - 2);
    else if (host->len > 0 && memchr(host->p, ':', host->len))
        return false;
    return true;
}

bool config_parse_endpoint(struct slice text, struct config_endpoint *out)
{
    struct slice rest = text;

    if (!slice_cut(&rest, ':', &out->name) || out->name.len == 0 || rest.len < 2 ||
        memcmp(rest.p, "//", 2) != 0)
        return false;
    for (size_t i = 0; i < out->name.len; i++)
        if (!isalnum(out->name.p[i]) && !strchr("_.-", out->name.p[i]))
            return false;
    return config_parse_host_port(slice_of(rest.p + 2, rest.len - 2), &out->host, &out->port);
}

static bool is_pair_of_numbers(struct slice s)
{
    struct slice rest = s, a, b;
    int64_t n;

    return slice_cut(&rest, ':', &a) && slice_cut(&rest, ':', &b) && !rest.p && !memchr(s.p, '+', s.len) &&
           slice_int(a, 0, INT_MAX, &n) && slice_int(b, 0, INT_MAX, &n);
}

static bool is_voter(struct slice s)
{
    struct slice rest = s, id, host;
    int64_t n;
    uint16_t port;

    return slice_cut(&rest, '@', &id) && rest.p && slice_int(id, 0, INT_MAX, &n) &&
           config_parse_host_port(rest, &host, &port) && host.len > 0;
}

/* Limits on `match`, because a request may have many subscriptions and each regular expression is
 * compiled. */
enum { MATCHES_MAX = 32, MATCH_BYTES_MAX = 512 };

static bool is_client_match_rule(struct slice s, struct heap *heap)
{
    static const char *const names =
        ",client_instance_id,client_id,client_software_name,client_software_version,"
        "client_source_address,client_source_port,";
    struct slice rest = s, name;
    char wanted[64];

    if (!slice_cut(&rest, '=', &name) || !rest.p)
        return false;
    name = slice_trim(name);
    rest = slice_trim(rest);
    if (name.len == 0 || name.len > 40 || rest.len == 0 || rest.len >= MATCH_BYTES_MAX)
        return false;
    snprintf(wanted, sizeof(wanted), ",%.*s,", STR(name));
    return strstr(names, wanted) && regex_is_valid(heap, rest, REGEX_JAVA);
}

bool offset_reset_parse(struct slice text, struct offset_reset *out)
{
    struct slice name;
    char duration[64] = "";

    out->to = slice_is(text, "latest")     ? RESET_TO_LATEST
              : slice_is(text, "earliest") ? RESET_TO_EARLIEST
                                           : RESET_BY_DURATION;
    if (out->to != RESET_BY_DURATION)
        return true;
    if (!slice_cut(&text, ':', &name) || !slice_is(name, "by_duration") || text.len == 0 ||
        text.len >= sizeof(duration) || memchr(text.p, 0, text.len))
        return false;
    memcpy(duration, text.p, text.len);
    return duration_parse(duration, &out->ago_ms) && out->ago_ms >= 0;
}

/* Checks one word or element by the row's rules; NULL: valid. */
static const char *element_fault(const struct config_row *row, struct slice s, int n, struct heap *heap)
{
    struct config_endpoint ep;
    struct slice host;
    uint16_t port;

    if (row->words && !is_among(row->words, row->rules & CASELESS, s))
        return row->rules & OR_EMPTY ? "it must be empty or" : "it must be one of";
    if ((row->rules & THROTTLED) && !is_pair_of_numbers(s) && !(n == 1 && slice_is(s, "*")))
        return "it must be a list of partition:broker, or * alone";
    if ((row->rules & BROKER_IDS) && (n > LEAVING_BROKERS_MAX || !slice_int(s, 0, INT32_MAX, &(int64_t){0})))
        return "it must be a list of at most 256 broker ids";
    if ((row->rules & LISTENERS) && !config_parse_endpoint(s, &ep))
        return "it must be a list of name://host:port";
    if ((row->rules & VOTERS) && !is_voter(s))
        return "it must be a list of id@host:port";
    if ((row->rules & SERVERS) && (!config_parse_host_port(s, &host, &port) || host.len == 0))
        return "it must be a list of host:port";
    if ((row->rules & ADDRESS) && !config_parse_host_port(s, &host, &port))
        return "it must be host:port, or :port for all addresses";
    if ((row->rules & CLIENT_MATCH) && (n > MATCHES_MAX || !is_client_match_rule(s, heap)))
        return "it must be a list of name=regular expression, with names like client_id or "
               "client_software_name";
    return NULL;
}

/* Splits at the last colon, because IPv6 addresses contain colons. */
static bool is_host_count(struct slice s)
{
    size_t at = s.len;
    int64_t n;

    while (at > 0 && s.p[at - 1] != ':')
        at--;
    return at > 1 && slice_int(slice_trim(slice_of(s.p + at, s.len - at)), 0, INT_MAX, &n);
}

static bool are_principals(struct slice rest)
{
    struct slice one, type;

    while (slice_cut(&rest, ';', &one)) {
        one = slice_trim(one);
        if (one.len > 0 && (!slice_cut(&one, ':', &type) || !one.p))
            return false;
    }
    return true;
}

/* Checks a STRING setting. Kafka parses some of these strings as lists of name:value pairs. */
static const char *string_fault(const struct config_row *row, struct slice s, struct heap *heap)
{
    struct slice rest = s, one, name;

    if (s.len == 0 && (!row->words || (row->rules & OR_EMPTY)))
        return row->rules & FILLED ? "it must not be empty" : NULL;
    if (row->rules & PRINCIPALS)
        return are_principals(s) ? NULL : "it must be principals such as User:admin, separated by semicolons";
    if (row->rules & OFFSET_RESET) {
        struct offset_reset reset;

        return offset_reset_parse(s, &reset) ? NULL
                                             : "it must be earliest, latest or by_duration:PnDTnHnMn.nS";
    }
    if (!(row->rules & (PROTOCOL_MAP | IP_OVERRIDES)))
        return element_fault(row, s, 1, heap);
    while (next_element(&rest, &one)) {
        if ((row->rules & IP_OVERRIDES) && !is_host_count(one))
            return "it must be a list of host:count";
        if ((row->rules & PROTOCOL_MAP) &&
            (!slice_cut(&one, ':', &name) || !one.p || slice_trim(name).len == 0))
            return "it must be a list of name:protocol";
    }
    return NULL;
}

/* Rewrites two spellings of [id@][NAME://]host:port that Kafka accepts: it drops NAME unless the row lists
 * listeners, and puts an IPv6 address into brackets. */
static struct slice normalize_address(const struct config_row *row, struct slice s, struct arena *a)
{
    const char *text = arena_str(a, s), *at = strchr(text, '@'), *name = at ? at + 1 : text;
    const char *name_end = strstr(name, "://"), *host = name_end ? name_end + strlen("://") : name;
    const char *port = strrchr(host, ':');
    const int prefix_len = (int)((row->rules & LISTENERS ? host : name) - text);
    int colons = 0;

    for (const char *c = host; *c; c++)
        colons += *c == ':';
    if (colons > 2 && *host != '[')
        host = arena_printf(a, "[%.*s]%s", (int)(port - host), host, port);
    text = arena_printf(a, "%.*s%s", prefix_len, text, host);
    return SLICE(text);
}

enum { UNIQUE_MAX = 1000 }; /* each element is compared with all others */

static bool parse_list(const struct config_row *row, struct slice s, struct arena *a, struct config_list *out,
                       const char **fault)
{
    struct slice rest = s, one;
    int capacity = 0;
    const char **v;

    *out = (struct config_list){0};
    while (next_element(&rest, &one))
        capacity++;
    if (capacity == 0) {
        *fault = "it must not be empty";
        return !(row->rules & FILLED);
    }
    if ((row->rules & UNIQUE) && capacity > UNIQUE_MAX) {
        *fault = "it has too many elements";
        return false;
    }
    v = arena_array(a, *v, capacity);
    while (next_element(&s, &one)) {
        bool twice = false;

        if (row->rules & (LISTENERS | VOTERS | SERVERS))
            one = normalize_address(row, one, a);
        if ((*fault = element_fault(row, one, capacity, a->heap)))
            return false;
        for (int i = 0; i < out->n && (row->rules & UNIQUE); i++)
            twice |= slice_is(one, v[i]);
        if (!twice)
            v[out->n++] = arena_str(a, one);
    }
    out->v = v;
    return true;
}

/* Accepts only what Java parses too, because Kafka can't open the logs of a topic that has another value. */
static bool parse_double(struct slice s, struct arena *a, double *out)
{
    char *text = arena_str(a, s), *end;

    *out = strtod(text, &end);
    if (end == text || (strpbrk(text, "xX") && !strpbrk(text, "pP")))
        return false;
    if (strpbrk(text, "nN")) /* C has several names for infinity and NaN */
        return slice_is(s, "Infinity");
    end += *end && strchr("dDfF", *end); /* the suffix of a Java literal */
    return end == text + s.len;
}

static bool parse_number(const struct config_row *row, struct slice s, struct arena *a,
                         struct config_value *out, char *why, size_t why_size)
{
    static const struct {
        const char *name;
        int64_t min, max;
    } kinds[] = {
        [CONFIG_SHORT] = {"a whole number up to 32767", INT16_MIN, INT16_MAX},
        [CONFIG_INT] = {"a whole number up to 2147483647", INT32_MIN, INT32_MAX},
        [CONFIG_LONG] = {"a whole number", INT64_MIN, INT64_MAX},
    };
    const double min = row->rules & SMALL_IN_KAFKA_3 ? KAFKA_3_SEGMENT_BYTES_MIN : row->min;
    double d;

    if (row->type == CONFIG_DOUBLE) {
        if (!parse_double(s, a, &out->d))
            return fail_because(why, why_size, "it must be a number");
        d = out->d;
    } else {
        if (!slice_int(s, kinds[row->type].min, kinds[row->type].max, &out->i))
            return fail_because(why, why_size, "it must be %s", kinds[row->type].name);
        d = (double)out->i;
    }
    if (d >= min && d <= row->max && (!(row->rules & GZIP_LEVEL) || d == -1 || (d >= 1 && d <= 9)))
        return true;
    if (row->rules & GZIP_LEVEL)
        snprintf(why, why_size, "it must be between 1 and 9, or -1");
    else if (row->max >= (double)INT64_MAX)
        snprintf(why, why_size, "it must be at least %.0f", row->min);
    else
        snprintf(why, why_size, "it must be between %.0f and %.15g", row->min, row->max);
    return false;
}

static bool parse_value(const struct config_row *row, struct slice text, struct arena *a,
                        struct config_value *out, char *why, size_t why_size)
{
    struct slice s = slice_trim(text);
    const char *fault = NULL;

    *out = (struct config_value){0};
    switch (row->type) {
    case CONFIG_BOOLEAN:
        out->i = slice_is_true(s);
        if (!out->i && !slice_is_caseless(s, "false"))
            fault = "it must be true or false";
        break;
    case CONFIG_INT:
    case CONFIG_SHORT:
    case CONFIG_LONG:
    case CONFIG_DOUBLE:
        return parse_number(row, s, a, out, why, why_size);
    case CONFIG_LIST:
        if (parse_list(row, s, a, &out->list, &fault))
            fault = NULL;
        break;
    case CONFIG_STRING:
    case CONFIG_CLASS:
    case CONFIG_PASSWORD:
        fault = string_fault(row, s, a->heap);
        out->s = arena_str(a, s);
        break;
    }
    if (fault)
        snprintf(why, why_size, "%s%s%s", fault, row->words ? " " : "", row->words ? row->words : "");
    return !fault;
}

/* The elements of `text` that are among the row's built-in values. *all: that is true of each. */
static const char *builtin_part(const struct config_row *row, struct slice text, struct arena *a, bool *all)
{
    struct slice one;
    struct bytes part;

    *all = true;
    bytes_init(&part, a->heap);
    while (slice_cut(&text, ',', &one)) {
        one = slice_trim(one);
        if (is_among(row->builtin, row->rules & CASELESS, one))
            bytes_printf(&part, "%s%.*s", part.len ? "," : "", STR(one));
        else if (one.len > 0 || row->type != CONFIG_LIST)
            *all = false;
    }
    const char *result = arena_str(a, part.len ? bytes_slice(&part) : SLICE(""));
    bytes_drop(&part);
    return result;
}

bool config_parse(const struct config_row *row, struct slice text, struct arena *a, struct config_value *out,
                  char *why, size_t why_size)
{
    const char *part;
    bool all;

    if (!parse_value(row, text, a, out, why, why_size))
        return false;
    if (!row->idle || !row->builtin)
        return true;
    /* The code that reads an IDLE_EXCEPT setting sees only values that work. If none is left, the default
     * counts. */
    part = builtin_part(row, text, a, &all);
    return parse_value(row, SLICE(*part || !row->preset ? part : row->preset), a, out, why, why_size);
}

/* True if the value is empty, built in or the default. `v` is the parsed `text`. */
static bool asks_for_nothing_more(const struct config_row *row, struct slice text,
                                  const struct config_value *v, struct arena *a)
{
    struct config_value preset;
    char why[128];
    bool all = false;

    if (row->builtin)
        (void)builtin_part(row, text, a, &all);
    if (all || slice_trim(text).len == 0)
        return true;
    return row->preset && parse_value(row, SLICE(row->preset), a, &preset, why, sizeof(why)) &&
           strcmp(config_print(row, v, a), config_print(row, &preset, a)) == 0;
}

struct config_verdict config_judge(const struct config_row *row, struct slice text, struct arena *a)
{
    struct config_value v;
    char why[512];

    if (!parse_value(row, text, a, &v, why, sizeof(why)))
        return (struct config_verdict){SETTING_INVALID, arena_str(a, SLICE(why))};
    if ((!row->idle && !row->refused) || asks_for_nothing_more(row, text, &v, a))
        return (struct config_verdict){SETTING_USED, NULL};
    if (row->idle)
        return (struct config_verdict){SETTING_IGNORED, row->idle};
    return (struct config_verdict){SETTING_REFUSED,
                                   arena_printf(a, "%s. Leave the setting out%s%s", row->refused,
                                                row->builtin ? ", or choose from " : "",
                                                row->builtin ? row->builtin : "")};
}

static bool has_empty_element(struct slice list)
{
    for (struct slice rest = list, one; list.len > 0 && slice_cut(&rest, ',', &one);)
        if (slice_trim(one).len == 0)
            return true;
    return false;
}

struct config_verdict config_judge_change(const struct config_row *row, struct slice text, struct arena *a)
{
    struct config_row strict = *row;

    if (row->type == CONFIG_LIST && !(row->rules & THROTTLED) && has_empty_element(slice_trim(text)))
        return (struct config_verdict){SETTING_INVALID, "its elements must not be empty"};
    strict.rules &= ~(unsigned)SMALL_IN_KAFKA_3;
    return config_judge(&strict, text, a);
}

static const char *print_list(struct config_list list, struct arena *a)
{
    struct bytes all;
    const char *text;

    bytes_init(&all, a->heap);
    for (int i = 0; i < list.n; i++)
        bytes_printf(&all, "%s%s", i ? "," : "", list.v[i]);
    text = arena_str(a, all.len ? bytes_slice(&all) : SLICE(""));
    bytes_drop(&all);
    return text;
}

const char *config_print(const struct config_row *row, const struct config_value *v, struct arena *a)
{
    if (v->null)
        return NULL;
    switch (row->type) {
    case CONFIG_BOOLEAN:
        return v->i ? "true" : "false";
    case CONFIG_INT:
    case CONFIG_SHORT:
    case CONFIG_LONG:
        return arena_printf(a, "%lld", (long long)v->i);
    case CONFIG_DOUBLE:
        return text_of_double(a, v->d);
    case CONFIG_LIST:
        return print_list(v->list, a);
    case CONFIG_STRING:
    case CONFIG_CLASS:
    case CONFIG_PASSWORD:
        break;
    }
    return v->s;
}

const char *config_normalize(const struct config_row *row, struct slice text, struct arena *a, char *why,
                             size_t why_size)
{
    struct config_value v;

    return config_parse(row, text, a, &v, why, why_size) ? config_print(row, &v, a) : NULL;
}

const char *config_client_value(const char *name, const char *text, struct arena *a, char *why,
                                size_t why_size)
{
    static const struct config_row protocol = {.type = CONFIG_STRING,
                                               .words = "PLAINTEXT,SSL,SASL_PLAINTEXT,SASL_SSL"};
    enum config_id id = config_find(CONFIG_BROKER, SLICE(name));
    char *value = arena_str(a, slice_trim(SLICE(text)));

    if (strcmp(name, "security.protocol") == 0) {
        for (char *c = value; *c; c++)
            *c = (char)toupper((unsigned char)*c);
        return config_normalize(&protocol, SLICE(value), a, why, why_size);
    }
    if (id != CONFIG_COUNT && config_is_security(SLICE(name)))
        return config_normalize(config_row(id), SLICE(value), a, why, why_size);
    return value;
}
