/* The structs and functions that the files of the schema registry's coordinator share. Only records.c changes
 * the state, through subjects.c.
 *
 * An "entry" is one version of a subject, in the form that a response has. A "contract" is a schema's
 * metadata and rule set (schema/contract.h). The "imports" of a schema are the versions that it refers to. A
 * "step" is the handling of one request. */
#pragma once
#include "base/check.h"
#include "broker/services/registry/state/registry.h"
#include "broker/services/step/owner.h"
#include "metadata/pmap.h"
#include "proto/schema/Registry.h"
#include "schema/contract.h"
#include "schema/schema.h"

typedef struct RegistryResponse_Entry registry_entry;

enum { ITEM_BYTES = 512 }; /* the memory that a version or a setting takes besides its texts */

struct charge {
    struct account *owner; /* the account in which `bytes` count; NULL if they count in none */
    size_t bytes;
};

struct content_hash {
    uint64_t text[2]; /* hash of the schema's type, text and references */
    uint64_t contract;
};

/* Hashes of a version's metadata and rules (its "contract"), with everything that a request needs to compare.
 * So no request has to parse the metadata and rules of each version. */
struct contract_digest {
    /* Hashes of the schema's metadata and rules together. `unnumbered` leaves out the property
     * confluent:version. */
    uint64_t whole, unnumbered;
    int32_t number; /* the property confluent:version; 0 if it is missing */
    bool has_metadata;
    int n_properties;
    struct property_digest {
        uint64_t name, value;
    } * properties; /* sorted by `name` */
};

/* The schema that one schema id stands for. The struct is one block of the heap, and exists as long as some
 * subject has a version with this id. */
struct stored_schema {
    int32_t id;
    enum schema_type type;
    struct slice text, references_text;
    struct slice extras; /* the metadata and rules, as JSON text exactly as in the id's first record */
    struct contract_digest contract;
    struct uuid guid; /* zero if the system's crypto policy forbids MD5 */
    /* The next schema with the same GUID, in the order of their ids. An import in the mode IMPORT may give
     * one schema several ids. */
    struct stored_schema *next_of_guid;
    struct content_hash hash;
    struct schema_summary summary;
    struct list versions;  /* the versions that have this schema, linked by subject_version.of_schema */
    struct list referring; /* in registry.referring, if the schema has references */
    int n_references;
    /* The versions that the schema refers to; the references' names aren't kept here. */
    struct reference references[];
};

struct subject_version {
    struct subject *subject;
    int32_t number;
    bool is_deleted;
    struct stored_schema *schema;
    struct list of_schema;
    struct charge charge;
    /* The number of the last request whose response has this version as a referenced schema. It keeps the
     * version from being added to one response twice. */
    uint64_t imported_by;
};

struct subject_config {
    enum compatibility level;
    enum normalization normalize;
    /* The settings besides `level` and `normalize`, as text from settings_text(). Each subject has its own
     * copy. */
    struct slice further;
};

enum further_setting {
    SETTING_ALIAS,
    SETTING_ALIAS_FOR_DEKS,
    SETTING_VALIDATE_FIELDS,
    SETTING_VALIDATE_NEW_SCHEMAS,
    SETTING_VALIDATE_RULES,
    SETTING_POLICY,
    SETTING_GROUP,
    SETTING_DEFAULT_METADATA,
    SETTING_OVERRIDE_METADATA,
    SETTING_DEFAULT_RULES,
    SETTING_OVERRIDE_RULES,
    FURTHER_SETTINGS
};

struct further_settings {
    const struct doc *v[FURTHER_SETTINGS]; /* NULL for a setting that isn't set */
};

/* A subject of the schema registry. The struct exists as long as the subject has a version or a setting. */
struct subject {
    struct pval pval;
    struct slice name;
    VECTOR(struct subject_version *) versions; /* sorted by version number */
    struct subject_config config;
    enum registry_mode mode;
    struct charge config_charge, mode_charge;
};

/* A version's record that another registry, such as Confluent's, has left in the topic. Compaction keeps the
 * record, although it may no longer count, for one of three reasons: its key is spelled in an older way, its
 * version was cleared without a tombstone, or its id means another schema. */
struct stray_record {
    struct slice key, subject;
    int32_t number;
    int32_t ambiguous_id; /* the record's id if that means another schema; otherwise 0 */
};

/* The highest schema ids so far. */
struct last_ids {
    int32_t used;
    int32_t deleted; /* the highest id that was deleted permanently */
};

enum topic_owner { OWNED_BY_NOBODY, OWNED_BY_WEIR, OWNED_BY_OTHER };

struct registry {
    struct heap *heap;
    uint64_t seed;
    struct accounts *accounts;
    size_t memory_max;
    struct pmap subjects;
    struct free_list free_list;
    struct subject global;              /* a pseudo-subject with the settings of the whole registry */
    struct map by_id, by_hash, by_guid; /* → struct stored_schema */
    struct map strays;                  /* struct stray_record, by the record's key */
    struct list referring;
    struct last_ids last_ids;
    enum topic_owner owner;
    bool records_expire, is_over_quota;
    uint64_t n_requests;
    struct arena scratch; /* memory for applying one record */
};

/* The metadata and rules (the "contract") of a request with a schema: those that the request names, and those
 * that a new version would get. */
struct contract_plan {
    /* The subject's latest undeleted version, from which a new version inherits; NULL if there is none. */
    const struct subject_version *latest;
    struct contract next; /* the metadata and rules that a new version would get */
    /* A new version also gets its version number as the property confluent:version. */
    bool gets_number;
    /* The registration asks for its schema to be the latest version, so it can't mean an older version. */
    bool wants_latest;
    /* Hashes of the metadata and rules that the request names (`named`), and of those in `next`
     * (`inherited`). */
    struct contract_digest named, inherited;
    /* Hash of the name of the property that divides versions into compatibility groups; 0 if there are no
     * groups. */
    uint64_t group;
};

/* The context of one request to the registry's coordinator, while the request is decided. */
struct registry_step {
    struct registry *reg;
    const struct RegistryRequest *in;
    struct RegistryResponse *out;
    struct subject *subject; /* the request's subject; NULL if it doesn't exist */
    const char *name;        /* the subject's name, for error messages */
    struct arena *arena;     /* memory for the response */
    VECTOR(registry_entry) entries;
    size_t bytes; /* the size of `entries` */
    int n_imports;
    struct account *user;
    struct contract_plan contract;
    struct last_ids last_ids; /* the highest ids as they will be after this request */
    struct step_effects *fx;
    int64_t wall_ms;
};

/* ---- subjects.c. A null subject name stands for registry.global ---- */

struct subject *subject_find(struct registry *reg, struct slice name);
struct subject *subject_open(struct registry *reg, struct slice name);
void subject_drop_if_empty(struct registry *reg, struct subject *s);
/* Returns the subject's version with that number, or NULL if there is no such version. `number` may be
 * VERSION_LATEST, and `s` may be NULL. */
struct subject_version *version_find(const struct subject *s, int32_t number, bool with_deleted);
struct stored_schema *stored_schema_find(const struct registry *reg, int32_t id);
struct stored_schema *stored_schema_of_guid(const struct registry *reg, struct uuid guid);
struct content_hash entry_hash(const struct registry *reg, const registry_entry *e,
                               const struct contract_digest *contract);
bool stored_schema_is(const struct stored_schema *schema, struct content_hash hash);
size_t entry_bytes(const registry_entry *e);
/* Returns the version as an entry for a response. The entry's texts aren't copied. */
registry_entry entry_of_version(const struct subject_version *v);
/* Adds or replaces a version of a subject. Returns NULL if the version's id already means another schema. */
struct subject_version *version_put(struct registry *reg, const registry_entry *e,
                                    const struct references *references,
                                    const struct contract_digest *contract);
void version_remove(struct registry *reg, struct subject_version *v);
void charge_set(struct registry *reg, struct charge *c, struct slice owner, size_t bytes);

/* ---- settings.c ---- */

struct further_settings settings_parse(struct arena *a, struct slice text);
/* Copies the members of the JSON object `changes` into the settings `all`. A null removes a setting, and so
 * does a value that weir doesn't support. */
void settings_apply(struct arena *a, struct further_settings *all, const struct doc *changes);
struct slice settings_text(struct arena *a, const struct further_settings *all);
void settings_write_members(struct json *j, const struct further_settings *all);
/* Returns the settings of the request's subject, combined with those of the whole registry. */
struct further_settings step_settings(const struct registry_step *s);

/* ---- contracts.c ---- */

struct contract_digest contract_digest_of(const struct registry *reg, struct arena *a,
                                          const struct contract *c);
/* Returns true if `d` has metadata, and that metadata has all properties of `part` with the same values. `d`
 * and `part` are each the hashes of a schema's metadata and rules. */
bool contract_digest_includes(const struct contract_digest *d, const struct contract_digest *part);
/* Computes a schema's GUID as Confluent does: the MD5 of the text, the references, the metadata and the
 * rules. */
struct uuid entry_compute_guid(struct schema_work *w, const registry_entry *e);

/* Computes, in s->contract, the metadata and rules (the "contract") that the request names, and those that a
 * new version would get. Call it before step_match_contract(), step_shares_group() and
 * step_give_contract(). */
void step_plan_contract(struct registry_step *s);
/* How well a version's contract fits a request. A request means the version that fits best, and of those the
 * newest. So a client that names no rules finds a version without rules first: it may be unable to run any. */
enum contract_match {
    CONTRACT_DIFFERS,
    CONTRACT_AS_INHERITED,   /* the version has what a new version would get */
    CONTRACT_BUT_FOR_NUMBER, /* it has what the request names, but only one of them has confluent:version */
    CONTRACT_AS_NAMED
};
enum contract_match step_match_contract(const struct registry_step *s, const struct subject_version *v);
bool step_shares_group(const struct registry_step *s, const struct subject_version *v);
/* Gives the new version `e` its metadata and rules, and their hashes in `digest`. e->version must be set.
 * Returns false, and refuses the request, if the resulting metadata and rules are invalid. */
bool step_give_contract(struct registry_step *s, registry_entry *e, struct contract_digest *digest);

/* ---- records.c: each adds a record to the step ---- */

void record_version(struct registry_step *s, const registry_entry *e, const struct account *owner);
void record_version_removal(struct registry_step *s, const struct subject_version *v);
void record_tombstone(struct registry_step *s, struct slice key);
/* Adds the DELETE_SUBJECT record for the request's subject, whose last version is last_version. With
 * last_version 0, the record is a tombstone. */
void record_subject_deletion(struct registry_step *s, int32_t last_version);
/* Adds the record that stores `config` for the request's subject. If nothing in `config` is set, the record
 * is a tombstone. */
void record_config(struct registry_step *s, struct subject_config config);
/* Adds the record that stores `mode` for the request's subject. With MODE_UNSET, the record is a
 * tombstone. */
void record_mode(struct registry_step *s, enum registry_mode mode);
void record_ownership(struct registry_step *s);

/* ---- reads.c. Each function that returns false or NULL has refused the request ---- */

bool step_refuse(struct registry_step *s, enum registry_status status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
enum entry_detail { WITHOUT_TEXT, WITH_TEXT, WITH_IMPORTS };
bool step_add_entry(struct registry_step *s, const struct subject_version *v, int roles,
                    enum entry_detail detail);
/* Adds to the response the versions that the request's schema refers to. Parses the request's references into
 * *references, with VERSION_LATEST replaced by the actual version. */
bool step_add_request_imports(struct registry_step *s, struct references *references);
bool step_need_subject(struct registry_step *s, bool with_deleted);
struct subject_version *step_need_version(struct registry_step *s, bool with_deleted);
/* Returns the compatibility level and `normalize` that apply to the request's subject. For a value that the
 * subject doesn't set, the whole registry's value applies. The default level is BACKWARD. */
struct subject_config step_config(const struct registry_step *s);
/* Returns the mode that applies to the request's subject: the subject's own mode, or else the whole
 * registry's mode, or else READWRITE. A registry-wide READONLY_OVERRIDE overrides the subject's mode. While
 * another registry owns the topic, the mode is READONLY. */
enum registry_mode step_mode(const struct registry_step *s);
/* Returns true if the schema refers to version `number` of `subject`. The number 0 stands for any version. */
bool stored_schema_refers_to(const struct stored_schema *schema, struct slice subject, int32_t number);

void list_all_subjects(struct registry_step *s);
void list_subject_versions(struct registry_step *s);
void list_subject_ids(struct registry_step *s);
void list_version_referrers(struct registry_step *s);
void get_subject_version(struct registry_step *s);
void find_version_by_metadata(struct registry_step *s);
void get_schema_by_id(struct registry_step *s);
void get_request_imports(struct registry_step *s);
void get_subject_config(struct registry_step *s);
void get_subject_mode(struct registry_step *s);
