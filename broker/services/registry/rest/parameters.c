/* The parameters of a request's query. A route's row names the parameters that Confluent's registry reads on
 * that route. Any other parameter is ignored, as it is there, because real clients send many: the client of
 * kafkajs, for example, adds a reference's name to the request for that reference.
 *
 * A parameter is refused only if it asks for something that weir lacks, and the client would mistake the
 * response for the result. For example, a script that asks for the schemas with a certain type of rule would
 * go on to work on all schemas. */
#include "broker/services/registry/rest/rest_internal.h"

static const struct {
    const char *name;
    enum { A_FLAG, A_TEXT, A_NUMBER } kind;
    bool is_lacking;
} PARAMETERS[] = {
    [P_DEFAULT_TO_GLOBAL] = {"defaultToGlobal", .kind = A_FLAG},
    [P_DELETED] = {"deleted", .kind = A_FLAG},
    [P_DELETED_AS_NEGATIVE] = {"deletedAsNegative", .kind = A_FLAG},
    [P_DELETED_ONLY] = {"deletedOnly", .kind = A_FLAG},
    [P_FETCH_MAX_ID] = {"fetchMaxId", .kind = A_FLAG},
    [P_FIND_TAGS] = {"findTags", .kind = A_TEXT, .is_lacking = true},
    [P_FORCE] = {"force", .kind = A_FLAG},
    [P_FORMAT] = {"format", .kind = A_TEXT},
    [P_KEY] = {"key", .kind = A_TEXT},
    [P_LATEST_ONLY] = {"latestOnly", .kind = A_FLAG},
    [P_LIMIT] = {"limit", .kind = A_NUMBER},
    [P_NORMALIZE] = {"normalize", .kind = A_FLAG},
    [P_OFFSET] = {"offset", .kind = A_NUMBER},
    [P_PERMANENT] = {"permanent", .kind = A_FLAG},
    [P_RECURSIVE] = {"recursive", .kind = A_FLAG, .is_lacking = true},
    [P_RULE_TYPE] = {"ruleType", .kind = A_TEXT, .is_lacking = true},
    [P_SUBJECT] = {"subject", .kind = A_TEXT},
    [P_SUBJECT_PREFIX] = {"subjectPrefix", .kind = A_TEXT},
    [P_VALUE] = {"value", .kind = A_TEXT},
    [P_VERBOSE] = {"verbose", .kind = A_FLAG},
};
static_assert(sizeof(PARAMETERS) / sizeof(*PARAMETERS) == REST_PARAMETERS, "each parameter has a row");

/* Returns the end of a sentence that says why the parameter is refused, or NULL. As in Confluent's registry,
 * a flag with any value but "true" is false. */
static const char *parameter_problem(enum rest_parameter p, struct slice value)
{
    const bool is_set = PARAMETERS[p].kind == A_FLAG ? slice_is_true(value) : value.len > 0;
    int64_t number;

    if (is_set && PARAMETERS[p].is_lacking)
        return "doesn't exist in weir";
    if (is_set && PARAMETERS[p].kind == A_NUMBER && !slice_int(value, INT32_MIN, INT32_MAX, &number))
        return "must be a number";
    return NULL;
}

bool exchange_read_parameters(struct exchange *x)
{
    for (enum rest_parameter p = 0; p < REST_PARAMETERS; p++) {
        if (!(x->route->parameters & 1u << p))
            continue;
        x->parameters[p] = http_parameter(x->http, PARAMETERS[p].name);

        const char *problem = parameter_problem(p, x->parameters[p]);

        if (problem)
            return exchange_fail(x, SR_BAD_REQUEST, "The parameter '%s' %s", PARAMETERS[p].name, problem);
    }
    return true;
}

bool exchange_next_parameter(struct exchange *x, enum rest_parameter p, struct slice *rest,
                             struct slice *value)
{
    for (struct slice name; http_next_parameter(x->http, rest, &name, value);)
        if (slice_is(name, PARAMETERS[p].name))
            return true;
    return false;
}

bool exchange_flag(const struct exchange *x, enum rest_parameter p)
{
    return slice_is_true(x->parameters[p]);
}
