#include "schema/contract.h"
#include "tests/check.h"

#define RULE(members) "\"ruleSet\":{\"domainRules\":[{" members "}]}"
#define NAMED         "\"name\":\"r\",\"type\":\"T\""

static const struct {
    const char *text, *problem;
} CONTRACTS[] = {
    {RULE(NAMED ",\"onFailure\":\"DLQ,ERROR\",\"future\":null"), ""},
    {RULE("\"type\":\"T\""), "needs a name"},
    {RULE("\"name\":\"1r\",\"type\":\"T\""), "needs a name"},
    {RULE("\"name\":\"r\""), "needs a type"},
    {RULE(NAMED "},{" NAMED), "rule 2 of 'domainRules' has the name of another rule"},
    {RULE(NAMED ",\"mode\":\"UPGRADE\""), "needs the mode WRITE"},
    {RULE(NAMED ",\"mode\":\"READ\",\"onFailure\":\"DLQ,ERROR\""), "two actions"},
    {RULE(NAMED ",\"kind\":\"GUESS\""), "'kind' can't be 'GUESS'"},
    {RULE(NAMED ",\"disabled\":1"), "'disabled' must be true or false"},
    {RULE(NAMED ",\"future\":1"), "'future' is unknown in 'domainRules'"},
    {"\"ruleSet\":{\"migrationRules\":[{" NAMED "}]}", "needs the mode UPGRADE"},
    {"\"ruleSet\":{\"domainRules\":[null]}", "can't have a null"},
    {"\"ruleSet\":[]", "'ruleSet' must have an object"},
    {"\"metadata\":{\"tags\":{\"f\":\"PII\"}}", "'tags' must have a list"},
    {"\"metadata\":{\"properties\":{\"p\":{}}}", "'properties' must have text"},
};

/* A contract that a client couldn't run, or of which something would be lost, is refused with the reason. */
TEST_EACH(contract, names_its_problem, CONTRACTS)
{
    struct heap *heap = heap_new(false);
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);
    const struct contract c = contract_parse(&a, SLICE(row->text));
    const char *problem = contract_problem(&a, &c);

    CHECK(*row->problem ? problem && strstr(problem, row->problem) : !problem);
    arena_drop(&a);
    heap_drop(heap);
}
