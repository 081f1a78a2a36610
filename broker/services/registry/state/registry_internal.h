/* What the files of the registry's core share. Only records.c changes the state, through subjects.c. */
#pragma once
#include "base/check.h"
#include "broker/services/registry/state/registry.h"
#include "broker/services/step/owner.h"
#include "metadata/pmap.h"
#include "proto/schema/Registry.h"
#include "schema/contract.h"
#include "schema/schema.h"

typedef struct RegistryResponse_Entry registry_entry;

enum { ITEM_BYTES = 512 }; /* what a version or a setting takes besides its texts */

struct charge {
    struct account *owner; /* NULL: nothing is charged */
    size_t bytes;
};

struct content_hash {
    uint64_t text[2]; /* of the type, the text and the references */
    uint64_t contract;
};

/* All that a request compares of a version's metadata and rules, as hashes. So no request has to parse those of each version. */
struct contract_digest {
    uint64_t whole, unnumbered; /* the second is without the property confluent:version */
    int32_t number;             /* that property; 0: there is none */
    bool has_metadata;
    int n_properties;
    struct property_digest {
        uint64_t name, value;
    } * properties; /* by name */
};

/* What an id means. It is one block of the heap, and lasts as long as it has a version. */
struct stored_schema {
    int32_t id;
    enum schema_type type;
    struct slice text, references_text;
    struct slice extras; /* the metadata and rules, spelled as in the id's first record */
    struct contract_digest contract;
    struct uuid guid; /* zero: the system's policy forbids MD5 */
    /* an import may give one schema several ids. The lowest comes first */
    struct stored_schema *next_of_guid;
    struct content_hash hash;
    struct schema_summary summary;
    struct list versions;  /* subject_version.of_schema */
    struct list referring; /* in registry.referring, if it has references */
    int n_references;
    struct reference references[]; /* without their names */
};

struct subject_version {
    struct subject *subject;
    int32_t number;
    bool is_deleted;
    struct stored_schema *schema;
    struct list of_schema;
    struct charge charge;
    uint64_t imported_by; /* the number of the last request that has got it as an import */
};

struct subject_config {
    enum compatibility level;
    enum normalization normalize;
    struct slice further; /* as settings_text() returns them; a subject has its own copy */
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
    const struct doc *v[FURTHER_SETTINGS]; /* NULL: it isn't set */
};

/* It lasts as long as it has a version or a setting. */
struct subject {
    struct pval pval;
    struct slice name;
    VECTOR(struct subject_version *) versions; /* by number */
    struct subject_config config;
    enum registry_mode mode;
    struct charge config_charge, mode_charge;
};

/* Another registry's record of a version that compaction keeps, although it may no longer count: its key is spelled in an older way, its
 * version was cleared without a tombstone, or its id means another schema. */
struct stray_record {
    struct slice key, subject;
    int32_t number;
    int32_t ambiguous_id; /* 0: it isn't */
};

/* The highest ids so far. */
struct last_ids {
    int32_t used;
    int32_t deleted;   /* permanently */
    int32_t inherited; /* from another registry. Only release 0.3.0 needs it, after going back */
};

enum topic_owner { OWNED_BY_NOBODY, OWNED_BY_WEIR, OWNED_BY_OTHER };

struct registry {
    struct heap *heap;
    uint64_t seed;
    struct accounts *accounts;
    size_t memory_max;
    struct pmap subjects;
    struct free_list free_list;
    struct subject global;              /* has the settings of the whole registry */
    struct map by_id, by_hash, by_guid; /* → struct stored_schema */
    struct map strays;                  /* by key */
    struct list referring;
    struct last_ids last_ids;
    enum topic_owner owner;
    bool records_expire, is_over_quota;
    uint64_t n_requests;
    struct arena scratch; /* for one record */
};

/* The metadata and rules of a request with a schema. */
struct contract_plan {
    const struct subject_version *latest;    /* the live version that a new one inherits from; NULL: none */
    struct contract next;                    /* for a new version */
    bool gets_number;                        /* and that version's number as confluent:version */
    struct contract_digest named, inherited; /* what the request names, and `next` */
    uint64_t group; /* the name of the compatibility group's property; 0: there are no groups */
};

/* One request. */
struct registry_step {
    struct registry *reg;
    const struct RegistryRequest *in;
    struct RegistryResponse *out;
    struct subject *subject; /* of the request; NULL: it doesn't exist */
    const char *name;        /* its name, for messages */
    struct arena *arena;     /* of the response */
    VECTOR(registry_entry) entries;
    size_t bytes; /* of those */
    int n_imports;
    struct account *user;
    struct contract_plan contract;
    struct last_ids last_ids; /* after this step */
    struct step_effects *fx;
    int64_t wall_ms;
};

/* ---- subjects.c. A null name is that of registry.global ---- */

struct subject *subject_find(struct registry *reg, struct slice name);
struct subject *subject_open(struct registry *reg, struct slice name);
void subject_drop_if_empty(struct registry *reg, struct subject *s);
/* Accepts VERSION_LATEST, and NULL for the subject. Returns NULL if there is no such version. */
struct subject_version *version_find(const struct subject *s, int32_t number, bool with_deleted);
struct stored_schema *stored_schema_find(const struct registry *reg, int32_t id);
struct stored_schema *stored_schema_of_guid(const struct registry *reg, struct uuid guid);
struct content_hash entry_hash(const struct registry *reg, const registry_entry *e,
                               const struct contract_digest *contract);
bool stored_schema_is(const struct stored_schema *schema, struct content_hash hash);
size_t entry_bytes(const registry_entry *e);
registry_entry entry_of_version(const struct subject_version *v); /* its texts are lent */
/* Adds or replaces a version. NULL: its id means another schema. */
struct subject_version *version_put(struct registry *reg, const registry_entry *e,
                                    const struct references *references,
                                    const struct contract_digest *contract);
void version_remove(struct registry *reg, struct subject_version *v);
void charge_set(struct registry *reg, struct charge *c, struct slice owner, size_t bytes);

/* ---- settings.c ---- */

struct further_settings settings_parse(struct arena *a, struct slice text);
/* Takes the members of `changes`. A null removes a setting, and so does a value that weir doesn't have. */
void settings_apply(struct arena *a, struct further_settings *all, const struct doc *changes);
struct slice settings_text(struct arena *a, const struct further_settings *all);
void settings_write_record(struct json *j, const struct further_settings *all);
struct further_settings step_settings(const struct registry_step *s); /* with those of the registry */

/* ---- contracts.c ---- */

struct contract_digest contract_digest_of(const struct registry *reg, struct arena *a,
                                          const struct contract *c);
/* True if `d` has metadata, with all properties of `part`. */
bool contract_digest_includes(const struct contract_digest *d, const struct contract_digest *part);
/* As Confluent computes it: the MD5 of the text, the references, the metadata and the rules. */
struct uuid entry_compute_guid(struct schema_work *w, const registry_entry *e);

void step_plan_contract(struct registry_step *s); /* call it before the next three */
enum contract_match { CONTRACT_DIFFERS, CONTRACT_AS_INHERITED, CONTRACT_AS_NAMED };
enum contract_match step_match_contract(const struct registry_step *s, const struct subject_version *v);
bool step_shares_group(const struct registry_step *s, const struct subject_version *v);
/* For a new version that has its number. False: the request is refused. */
bool step_give_contract(struct registry_step *s, registry_entry *e, struct contract_digest *digest);

/* ---- records.c: each adds a record to the step ---- */

void record_version(struct registry_step *s, const registry_entry *e, const struct account *owner);
void record_version_removal(struct registry_step *s, const struct subject_version *v);
void record_tombstone(struct registry_step *s, struct slice key);
void record_subject_deletion(struct registry_step *s, int32_t last_version); /* 0: a tombstone */
void record_config(struct registry_step *s, struct subject_config config);   /* all unset: a tombstone */
void record_mode(struct registry_step *s, enum registry_mode mode);          /* the same */
void record_ownership(struct registry_step *s);

/* ---- reads.c. Each function that returns false or NULL has refused the request ---- */

bool step_refuse(struct registry_step *s, enum registry_status status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
enum entry_detail { WITHOUT_TEXT, WITH_TEXT, WITH_IMPORTS };
bool step_add_entry(struct registry_step *s, const struct subject_version *v, int roles,
                    enum entry_detail detail);
/* Adds what the request refers to, and replaces VERSION_LATEST in *references. */
bool step_add_request_imports(struct registry_step *s, struct references *references);
bool step_need_subject(struct registry_step *s, bool with_deleted);
struct subject_version *step_need_version(struct registry_step *s, bool with_deleted);
struct subject_config step_config(const struct registry_step *s); /* with the defaults */
enum registry_mode step_mode(const struct registry_step *s);      /* the same */
/* Number 0: any version. */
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
