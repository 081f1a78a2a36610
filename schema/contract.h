/* A schema's metadata and its rule set, which Confluent calls a data contract:
 *
 *     "metadata": {"tags": {"Order.card": ["PII"]}, "properties": {"owner": "shop"}, "sensitive": []},
 *     "ruleSet": {"domainRules": [{"name": "hide", "kind": "TRANSFORM", "type": "ENCRYPT", "tags": ["PII"]}]}
 *
 * A registry keeps them, and clients run the rules. Nothing here looks into a rule's expression.
 *
 * Loop:   any. It is pure.
 * Memory: a contract lies in an arena, and points into the document or the contracts that it was made from. It never changes.
 * Always: 1. contracts that mean the same have the same text: sets and maps are sorted, and a rule has its default kind and mode
 *         2. an empty part differs from a missing one. With "ruleSet": {} a new version inherits no rules */
#pragma once
#include "base/containers/vector.h"
#include "base/text/json_doc.h"

enum { CONTRACT_TEXT_MAX = 64 << 10 };

struct contract_term {
    struct slice name; /* within a set, a map or a list of rules */
    struct slice text;
    bool is_given;
    VECTOR(struct contract_term);
};

/* All zero: a schema has neither part. */
struct contract {
    struct contract_term metadata, rules;
    /* the first thing that was left out, because it is unknown or has the wrong type. NULL: none */
    const char *flaw;
};

/* Either document may be NULL, or JSON's null. */
struct contract contract_read(struct arena *a, const struct doc *metadata, const struct doc *rules);
/* `text` is the members of a JSON object, without the braces. It may be empty. */
struct contract contract_parse(struct arena *a, struct slice text);
struct slice contract_text(struct arena *a, const struct contract *c);
/* Returns why a registry must not accept the contract as a new one, or NULL. */
const char *contract_problem(struct arena *a, const struct contract *c);

/* Has the tags, properties and rules of both. Where both have the same name, that of `upper` counts. */
struct contract contract_merge(struct arena *a, const struct contract *lower, const struct contract *upper);
bool contract_has_rules(const struct contract *c);
const struct contract_term *contract_properties(const struct contract *c);
struct slice contract_property(const struct contract *c, struct slice name); /* null: it has none */

/* The property "confluent:version" has the number of the version that the schema was registered as. 0: there is none. */
int32_t contract_number(const struct contract *c);
struct contract contract_with_number(struct arena *a, const struct contract *c, int32_t number);

/* Appends what the contract adds to the bytes from which a schema's GUID is computed. */
void contract_add_guid_bytes(const struct contract *c, struct bytes *out);
