/* A minimal XML parser for the responses of S3 and of its token service. It understands a declaration,
 * elements and text. It skips attributes, and refuses everything else.
 *
 * An element is represented by its content: the slice of the document between its tags. A null slice means
 * "no such element", and every function accepts one. These functions do no I/O. */
#pragma once
#include "base/mem.h"

/* Returns the content of the document's root element. Returns a null slice unless the whole document is
 * well-formed, and the root is called `name`. */
struct slice xml_root(struct slice document, const char *name);
/* Returns the content of the next child element called `name` in *rest, and advances *rest past that element.
 * Returns a null slice if there is none. */
struct slice xml_next(struct slice *rest, const char *name);
struct slice xml_child(struct slice parent, const char *name);
/* Returns the text of the child element called `name`, with entities replaced. Returns "" if there is no such
 * child. */
const char *xml_text(struct arena *a, struct slice parent, const char *name);
