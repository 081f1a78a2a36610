/* A "contract" is a schema's metadata together with its rule set. Confluent's schema registry calls this a
 * data contract:
 *
 *     "metadata": {"tags": {"Order.card": ["PII"]}, "properties": {"owner": "shop"}, "sensitive": []},
 *     "ruleSet": {"domainRules": [{"name": "hide", "kind": "TRANSFORM", "type": "ENCRYPT", "tags": ["PII"]}]}
 *
 * The registry only stores a contract, and the clients run the rules. This module reads, checks, merges and
 * prints contracts, and never interprets a rule's expression.
 *
 * Loop:   any. The functions do no I/O.
 * Memory: a contract is allocated from an arena, and points into the JSON document or the contracts from
 *         which it was made. A contract never changes.
 * Always: 1. Contracts that mean the same have the same text: sets and maps are sorted, and a rule
 *            without a kind or a mode gets the default.
 *         2. An empty part differs from a missing part. For example, a new version of a schema with
 *            "ruleSet": {} inherits no rules from the previous version. */
#pragma once
#include "base/containers/vector.h"
#include "base/text/json_doc.h"

enum { CONTRACT_TEXT_MAX = 64 << 10 };

struct contract_term {
    struct slice name; /* the term's name within a set, a map or a list of rules */
    struct slice text;
    bool is_given;
    VECTOR(struct contract_term);
};

/* A schema's metadata and rule set. A zeroed struct means that the schema has neither. */
struct contract {
    struct contract_term metadata, rules;
    /* Describes the first part of the input that was dropped, because that part is unknown or has the wrong
     * type. NULL if nothing was dropped. */
    const char *flaw;
};

/* Builds a data contract (a schema's metadata and rule set) from the JSON values of "metadata" and "ruleSet".
 * Either argument may be NULL, or JSON's null. */
struct contract contract_read(struct arena *a, const struct doc *metadata, const struct doc *rules);
/* Parses a contract from text. `text` has the members of a JSON object, without the enclosing braces, and may
 * be empty. */
struct contract contract_parse(struct arena *a, struct slice text);
struct slice contract_text(struct arena *a, const struct contract *c);
/* Returns the reason why the registry must refuse to register this contract, or NULL if the contract is
 * acceptable. */
const char *contract_problem(struct arena *a, const struct contract *c);

/* Returns a contract with the tags, properties and rules of both contracts. Where both contracts have an
 * entry with the same name, the entry of `upper` wins. */
struct contract contract_merge(struct arena *a, const struct contract *lower, const struct contract *upper);
bool contract_has_rules(const struct contract *c);
const struct contract_term *contract_properties(const struct contract *c);
/* Returns the value of a property in the contract's metadata, or a null slice if there is no such
 * property. */
struct slice contract_property(const struct contract *c, struct slice name);

/* Returns the metadata property "confluent:version", which is the version number under which the schema was
 * registered. Returns 0 if there is no such property, or if its value is no version number, such as -1.
 * contract_has_number() is true for any value. */
bool contract_has_number(const struct contract *c);
int32_t contract_number(const struct contract *c);
struct contract contract_with_number(struct arena *a, const struct contract *c, int32_t number);

/* Appends to `out` the bytes that the schema's metadata and rule set (`c`) contribute to the schema's GUID.
 * The GUID is a hash over the schema and these bytes. */
void contract_add_guid_bytes(const struct contract *c, struct bytes *out);
