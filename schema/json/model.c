#include "schema/json/model.h"
#include <stdlib.h>

const struct js_node js_anything = {.types = JS_ALL}, js_nothing = {0};

const struct js_rule *js_rule_of(const struct js_node *node, enum js_keyword keyword)
{
    const struct js_rule *rule = node->rules;

    while (rule && rule->keyword != keyword)
        rule = rule->next;
    return rule;
}

const struct js_node *js_child(const struct js_node *node, enum js_keyword keyword)
{
    const struct js_rule *rule = js_rule_of(node, keyword);

    return rule ? rule->v[0].node : NULL;
}

static int compare_entries(const void *a, const void *b)
{
    return slice_cmp(((const struct js_entry *)a)->name, ((const struct js_entry *)b)->name);
}

const struct js_entry *js_find(struct schema_work *w, const struct js_rule *rule, struct slice name)
{
    if (!rule || rule->n == 0 || !js_pay_for(w, name))
        return NULL;
    return bsearch(&(struct js_entry){.name = name}, rule->v, (size_t)rule->n, sizeof(*rule->v),
                   compare_entries);
}

void js_sort_entries(struct js_rule *rule)
{
    if (rule->n > 1)
        qsort(rule->v, (size_t)rule->n, sizeof(*rule->v), compare_entries);
}

int64_t js_count(const struct js_node *node, enum js_keyword keyword, int64_t otherwise)
{
    const struct js_rule *rule = js_rule_of(node, keyword);

    return rule ? rule->count : otherwise;
}

int js_prefix_len(const struct js_node *node)
{
    const struct js_rule *rule = js_rule_of(node, KW_PREFIX_ITEMS);

    return rule ? rule->n : 0;
}

bool js_is_in_place(const struct js_rule *rule)
{
    return rule->keyword >= KW_REF && rule->keyword <= KW_DEPENDENT_SCHEMAS;
}

int js_side_of_limit(struct schema_work *w, const struct js_rule *limit, struct slice number)
{
    return js_number_cmp(w, number, limit->source->text) * (limit->keyword < KW_MAXIMUM ? 1 : -1);
}

bool js_is_exclusive(const struct js_rule *limit)
{
    return limit->keyword == KW_EXCLUSIVE_MINIMUM || limit->keyword == KW_EXCLUSIVE_MAXIMUM;
}

const char *js_rule_excerpt(struct schema_work *w, const struct js_rule *rule)
{
    const char *name = (const char *)rule->source->name.p;

    if (js_is_exclusive(rule)) /* draft 4 writes it as two keywords */
        name = rule->keyword < KW_MAXIMUM ? "exclusiveMinimum" : "exclusiveMaximum";
    return arena_printf(w->arena, "\"%s\": %s", name, js_value_excerpt(w, rule->source));
}
