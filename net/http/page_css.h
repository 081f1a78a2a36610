/* The style sheet that the status page and `weir ui` share. The build puts page.css into the program. */
#pragma once
#include "base/mem.h"

struct slice page_css(void);
