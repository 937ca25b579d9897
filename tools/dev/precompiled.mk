# Read after extension/Makefile in a directory such as build/17/extension. Without optimisation, two thirds of the
# compiler's time go into the server's headers that base/compat.h includes, so they are compiled once. Only sources that
# include that header get them: in another one they would hide that an #include is missing.

# They include it themselves, or through one of our headers.
VIA := base/compat.h $(shell cd $(HERE)src && grep -lF '"base/compat.h"' */*.h)
INCLUDERS := $(patsubst %.c,%.o,$(shell cd $(HERE) && grep -rlF --include='*.c' $(VIA:%=-e '"%"') src))

$(INCLUDERS): src/common.h.gch
$(INCLUDERS): private TARGET_ARCH += -include src/common.h

src/common.h.gch: $(HERE)src/base/compat.h
	printf '#include "%s"\n' postgres.h base/compat.h >src/common.h
	$(COMPILE.c) src/common.h -o $@
