/* Reads as much XML as S3 and its token service send: a declaration, elements and text. Attributes are skipped, and anything else is refused.
 * An element stands for its content, which is a slice of the document. Each function accepts a null slice. They are pure. */
#pragma once
#include "base/mem.h"

/* Null unless the whole document is well-formed, and its root has that name. */
struct slice xml_root(struct slice document, const char *name);
/* Finds the next child with that name, and moves `rest` behind it. Null: there is none. */
struct slice xml_next(struct slice *rest, const char *name);
struct slice xml_child(struct slice parent, const char *name);
/* The text of a child, with entities replaced. "": there is no such child. */
const char *xml_text(struct arena *a, struct slice parent, const char *name);
