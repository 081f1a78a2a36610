/* Parses, checks and formats the values of settings. The setting's row in config.def has the rules. */
#include "base/reason.h"
#include "base/text/duration.h"
#include "base/text/regex.h"
#include "config/client_racks.h"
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

/* Takes the next element of a list from `rest`, without the spaces around the element. Skips empty
 * elements. */
static bool next_element(struct slice *rest, struct slice *one)
{
    while (slice_cut(rest, ',', one)) {
        *one = slice_trim(*one);
        if (one->len > 0)
            return true;
    }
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
    else if (host->len > 0 && memchr(host->p, ':', host->len)) /* An IPv6 address needs its brackets. */
        return false;
    return true;
}

bool config_parse_endpoint(struct slice text, struct config_endpoint *out)
{
    struct slice rest = text;

    if (!slice_cut(&rest, ':', &out->name) || out->name.len == 0 || !slice_starts_with(rest, "//"))
        return false;
    for (size_t i = 0; i < out->name.len; i++)
        if (!isalnum(out->name.p[i]) && !strchr("_.-", out->name.p[i]))
            return false;
    return config_parse_host_port(slice_of(rest.p + 2, rest.len - 2), &out->host, &out->port);
}

/* Returns true if `s` is partition:broker. Kafka allows only digits here, so a plus sign is refused. */
static bool is_pair_of_numbers(struct slice s)
{
    struct slice rest = s, a, b;
    int64_t n;

    if (!slice_cut(&rest, ':', &a) || !slice_cut(&rest, ':', &b) || rest.p)
        return false;
    return !memchr(s.p, '+', s.len) && slice_int(a, 0, INT_MAX, &n) && slice_int(b, 0, INT_MAX, &n);
}

/* Returns true if `s` is id@host:port. */
static bool is_voter(struct slice s)
{
    struct slice rest = s, id, host;
    int64_t n;
    uint16_t port;

    if (!slice_cut(&rest, '@', &id) || !rest.p || !slice_int(id, 0, INT_MAX, &n))
        return false;
    return config_parse_host_port(rest, &host, &port) && host.len > 0;
}

/* The limits on the setting `match` of a subscription to client metrics. A request may have many
 * subscriptions, and each regular expression is compiled. */
enum { MATCHES_MAX = 32, MATCH_BYTES_MAX = 512 };

/* Returns true if `s` is name=expression, with one of the names that Kafka knows and a valid regular
 * expression. */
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

    if (slice_is(text, "latest")) {
        out->to = RESET_TO_LATEST;
        return true;
    }
    if (slice_is(text, "earliest")) {
        out->to = RESET_TO_EARLIEST;
        return true;
    }
    out->to = RESET_BY_DURATION;
    if (!slice_cut(&text, ':', &name) || !slice_is(name, "by_duration"))
        return false;
    if (text.len == 0 || text.len >= sizeof(duration) || memchr(text.p, 0, text.len))
        return false;
    memcpy(duration, text.p, text.len);
    return duration_parse(duration, &out->ago_ms) && out->ago_ms >= 0;
}

/* Checks a string, or one of the `n` elements of a list, by the row's rules. Returns the fault, or NULL if
 * `s` is valid. parse_value() appends the row's allowed words to the fault. */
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
    if ((row->rules & RACK_RANGES) && !config_parse_rack_range(s, &(struct config_rack_range){0}))
        return "it must be a list of range=rack, such as 10.0.0.0/20=a,2001:db8::/56=b";
    if ((row->rules & CLIENT_MATCH) && (n > MATCHES_MAX || !is_client_match_rule(s, heap)))
        return "it must be a list of name=regular expression, with names like client_id or "
               "client_software_name";
    return NULL;
}

/* Returns true if `s` is host:count. The text is split at its last colon, because IPv6 addresses contain
 * colons. */
static bool is_host_count(struct slice s)
{
    size_t at = s.len;
    int64_t n;

    while (at > 0 && s.p[at - 1] != ':')
        at--;
    return at > 1 && slice_int(slice_trim(slice_of(s.p + at, s.len - at)), 0, INT_MAX, &n);
}

/* Returns true if `rest` is type:name;type:name and so on. */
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

/* Returns the fault of a STRING setting's value, or NULL if the value is valid. Kafka parses some of these
 * strings as lists of name:value pairs. */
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
    const char *text = arena_str(a, s);
    const char *at = strchr(text, '@');
    const char *name = at ? at + 1 : text;
    const char *name_end = strstr(name, "://");
    const char *host = name_end ? name_end + strlen("://") : name;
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

/* The most elements of a list without duplicates. Each element is compared with all others. */
enum { UNIQUE_MAX = 1000 };

static bool list_contains(const char *const *v, int n, struct slice element)
{
    for (int i = 0; i < n; i++)
        if (slice_is(element, v[i]))
            return true;
    return false;
}

/* Parses a LIST setting's value into *out. Returns the fault, or NULL if the value is valid. */
static const char *parse_list(const struct config_row *row, struct slice s, struct arena *a,
                              struct config_list *out)
{
    struct slice rest = s, one;
    int n_given = 0;

    *out = (struct config_list){0};
    while (next_element(&rest, &one))
        n_given++;
    if (n_given == 0)
        return row->rules & FILLED ? "it must not be empty" : NULL;
    if ((row->rules & UNIQUE) && n_given > UNIQUE_MAX)
        return "it has too many elements";

    const char **v = arena_array(a, const char *, n_given);

    while (next_element(&s, &one)) {
        if (row->rules & (LISTENERS | VOTERS | SERVERS))
            one = normalize_address(row, one, a);

        const char *fault = element_fault(row, one, n_given, a->heap);

        if (fault && (row->rules & RACK_RANGES))
            return arena_printf(a, "%s, but has the element %.*s", fault, STR_HEAD(one, 100));
        if (fault)
            return fault;
        if (!(row->rules & UNIQUE) || !list_contains(v, out->n, one))
            v[out->n++] = arena_str(a, one);
    }
    out->v = v;
    return NULL;
}

/* Accepts only the numbers that Java parses too, because Kafka can't open the logs of a topic that has
 * another value. */
static bool parse_double(struct slice s, struct arena *a, double *out)
{
    const char *text = arena_str(a, s);
    const bool is_hex_without_exponent = strpbrk(text, "xX") && !strpbrk(text, "pP");
    char *end;

    *out = strtod(text, &end);
    if (end == text || is_hex_without_exponent)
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

    const bool is_in_range = d >= min && d <= row->max;

    if (row->rules & GZIP_LEVEL) {
        const bool is_level = d == -1 || (d >= 1 && d <= 9);

        if (!is_in_range || !is_level)
            return fail_because(why, why_size, "it must be between 1 and 9, or -1");
    }
    if (is_in_range)
        return true;
    if (row->max >= (double)INT64_MAX)
        return fail_because(why, why_size, "it must be at least %.0f", row->min);
    return fail_because(why, why_size, "it must be between %.0f and %.15g", row->min, row->max);
}

/* Parses a value by the row's type and rules, whether or not weir supports that value. */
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
        fault = parse_list(row, s, a, &out->list);
        break;
    case CONFIG_STRING:
    case CONFIG_CLASS:
    case CONFIG_PASSWORD:
        fault = string_fault(row, s, a->heap);
        out->s = arena_str(a, s);
        break;
    }
    if (!fault)
        return true;
    if (row->words)
        return fail_because(why, why_size, "%s %s", fault, row->words);
    return fail_because(why, why_size, "%s", fault);
}

/* Returns those elements of `text` that weir supports (row->builtin), as a list. Sets *all to whether weir
 * supports every element. */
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
    bool all;

    if (!parse_value(row, text, a, out, why, why_size))
        return false;
    if (!row->idle || !row->builtin)
        return true;
    /* The code that reads an IDLE_EXCEPT setting sees only the values that weir supports. If none of those is
     * given, the default applies. */
    const char *supported = builtin_part(row, text, a, &all);

    if (!*supported && row->preset)
        supported = row->preset;
    return parse_value(row, SLICE(supported), a, out, why, why_size);
}

/* Returns true if weir does what the value asks for, although it ignores or refuses other values of the
 * setting: the value is empty, supported, or the default. `v` is the parsed `text`. */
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
    const char *slip = row->rules & RACK_RANGES ? config_find_rack_range_slip(v.list, a) : NULL;

    if (slip)
        return (struct config_verdict){SETTING_INVALID, slip};
    if ((!row->idle && !row->refused) || asks_for_nothing_more(row, text, &v, a))
        return (struct config_verdict){SETTING_USED, NULL};
    if (row->idle)
        return (struct config_verdict){SETTING_IGNORED, row->idle};
    if (row->builtin)
        return (struct config_verdict){
            SETTING_REFUSED,
            arena_printf(a, "%s. Leave the setting out, or choose from %s", row->refused, row->builtin)};
    return (struct config_verdict){SETTING_REFUSED,
                                   arena_printf(a, "%s. Leave the setting out", row->refused)};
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

    bytes_init(&all, a->heap);
    for (int i = 0; i < list.n; i++)
        bytes_printf(&all, "%s%s", i ? "," : "", list.v[i]);
    const char *text = arena_str(a, all.len ? bytes_slice(&all) : SLICE(""));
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
