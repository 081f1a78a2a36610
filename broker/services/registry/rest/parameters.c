/* The parameters of a request's query. One rule holds for all routes: a parameter takes effect, or the
 * request is refused.
 *
 * A route's row names the parameters that it reads. Any other parameter is accepted only with a value that
 * asks for nothing, which is false or empty: clients send many in that way, such as Java's
 * fetchMaxId=false. */
#include "broker/services/registry/rest/rest_internal.h"

static const struct {
    const char *name;
    enum { A_FLAG, A_TEXT, AN_OFFSET, A_LIMIT, A_FORMAT } kind;
    const char *other_name; /* as Confluent's client for Python spells it */
} PARAMETERS[] = {
    [P_ALIASES] = {"aliases", A_FLAG, NULL},
    [P_ASSOCIATION_TYPE] = {"associationType", A_TEXT, NULL},
    [P_DEFAULT_TO_GLOBAL] = {"defaultToGlobal", A_FLAG, NULL},
    [P_DELETED] = {"deleted", A_FLAG, NULL},
    [P_DELETED_AS_NEGATIVE] = {"deletedAsNegative", A_FLAG, NULL},
    [P_DELETED_ONLY] = {"deletedOnly", A_FLAG, "deleted_only"},
    [P_FETCH_MAX_ID] = {"fetchMaxId", A_FLAG, NULL},
    [P_FORCE] = {"force", A_FLAG, NULL},
    [P_FORMAT] = {"format", A_FORMAT, NULL},
    [P_KEY] = {"key", A_TEXT, NULL},
    [P_LATEST_ONLY] = {"latestOnly", A_FLAG, NULL},
    [P_LIFECYCLE] = {"lifecycle", A_TEXT, NULL},
    [P_LIMIT] = {"limit", A_LIMIT, NULL},
    [P_NORMALIZE] = {"normalize", A_FLAG, NULL},
    [P_OFFSET] = {"offset", AN_OFFSET, NULL},
    [P_PERMANENT] = {"permanent", A_FLAG, NULL},
    [P_RESOURCE_TYPE] = {"resourceType", A_TEXT, NULL},
    [P_SUBJECT] = {"subject", A_TEXT, NULL},
    [P_SUBJECT_PREFIX] = {"subjectPrefix", A_TEXT, NULL},
    [P_VALUE] = {"value", A_TEXT, NULL},
    [P_VERBOSE] = {"verbose", A_FLAG, NULL},
};
static_assert(sizeof(PARAMETERS) / sizeof(*PARAMETERS) == REST_PARAMETERS, "each parameter has a row");

static bool is_named(enum rest_parameter p, struct slice name)
{
    return slice_is(name, PARAMETERS[p].name) ||
           (PARAMETERS[p].other_name && slice_is(name, PARAMETERS[p].other_name));
}

/* Returns what the value has to be, or NULL if it is valid. */
static const char *value_problem(enum rest_parameter p, struct slice value)
{
    int64_t number;

    switch (PARAMETERS[p].kind) {
    case A_FLAG:
        return slice_is_true(value) || slice_is_caseless(value, "false") ? NULL : "true or false";
    case AN_OFFSET:
        return slice_int(value, 0, INT32_MAX, &number) ? NULL : "a number from 0 on";
    case A_LIMIT:
        return slice_int(value, -1, INT32_MAX, &number) ? NULL
                                                        : "a number from 1 on, or 0 or -1 for the default";
    case A_FORMAT:
        return slice_is_caseless(value, "serialized") || slice_is_caseless(value, "resolved")
                   ? NULL
                   : "serialized or resolved";
    case A_TEXT:
        break;
    }
    return NULL;
}

bool exchange_read_parameters(struct exchange *x)
{
    struct slice rest = x->http->query, name, value;

    while (http_next_parameter(x->http, &rest, &name, &value)) {
        enum rest_parameter p = 0;

        while (p < REST_PARAMETERS && !is_named(p, name))
            p++;

        const bool is_read = p < REST_PARAMETERS && x->route->parameters & 1u << p;
        const char *problem = is_read && value.len > 0 ? value_problem(p, value) : NULL;

        if (is_read && !x->parameters[p].p)
            x->parameters[p] = value;
        if (problem)
            return exchange_fail(x, SR_BAD_REQUEST, "The parameter '%s' must be %s", PARAMETERS[p].name,
                                 problem);
        if (!is_read && value.len > 0 && !slice_is_caseless(value, "false"))
            return exchange_fail(x, SR_BAD_REQUEST, "weir has no parameter '%.*s' for %s %s",
                                 (int)slice_head(name, 100).len, (const char *)name.p, x->http->method,
                                 x->http->route->path);
    }
    return true;
}

bool exchange_next_parameter(struct exchange *x, enum rest_parameter p, struct slice *rest,
                             struct slice *value)
{
    for (struct slice name; http_next_parameter(x->http, rest, &name, value);)
        if (is_named(p, name))
            return true;
    return false;
}

bool exchange_flag(const struct exchange *x, enum rest_parameter p)
{
    return slice_is_true(x->parameters[p]);
}
