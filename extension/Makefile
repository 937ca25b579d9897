# pg_replica: make && make install, with a C compiler and the server's headers.
#
# The C that is made from Java is in generated/ in a release, in build/generated/ in the work tree.

MODULE_big = pg_replica
EXTENSION = pg_replica

HERE := $(dir $(abspath $(firstword $(MAKEFILE_LIST))))
GENERATED ?= $(firstword $(wildcard $(HERE)generated $(HERE)../build/generated))
SOURCES := $(sort $(wildcard $(HERE)src/*.c $(HERE)src/*/*.c $(HERE)src/*/*/*.c))
HOST_HEADERS := $(wildcard $(HERE)src/*.h $(HERE)src/*/*.h $(HERE)src/*/*/*.h)

OBJS = $(patsubst $(HERE)%.c,%.o,$(SOURCES)) page.o generated.o
EXTRA_CLEAN = $(OBJS:.o=.d)
DATA = $(patsubst $(HERE)%,%,$(wildcard $(HERE)sql/pg_replica--*.sql))

# Each object names the headers that it was made from, in a file beside it.
PG_CPPFLAGS = -I$(HERE)src -I$(libpq_srcdir) -MMD -MP
# No tables of jumps: each lies in one more page that a statement would have to reach (src/base/hot.h).
# Nothing replaces a function of this library, so the compiler may inline it.
# Frame pointers, which Debian asks for, would add to each of the many small calls in a short read.
PG_CFLAGS = -Wall $(WERROR) -fno-plt -fno-jump-tables -fno-semantic-interposition -fomit-frame-pointer
# The library's calls of its own functions need no detour, which a process that has slept pays for in memory it must reach.
SHLIB_LINK = -lm -Wl,-Bsymbolic
# The postmaster loads libpq anyway, for libpqwalreceiver, so a backend has no more to inherit.
SHLIB_LINK_INTERNAL = $(libpq)
# The Raft port has TLS also beside a server that was built without it.
SHLIB_LINK += -lssl -lcrypto

# Bitcode serves inlining into queries, and none of this is called from a query in a loop.
override with_llvm = no

# It takes longer than all other objects together, so a parallel make begins with it. PGXS declares every file
# as intermediate, which make would put off until the link: hence the phony target.
.PHONY: slowest
all: slowest
slowest: generated.o

PG_CONFIG ?= pg_config
PGXS := $(shell $(PG_CONFIG) --pgxs)
# A server that was configured in its own source tree does not look for an extension's files beside this one.
ifneq ($(abspath $(HERE)),$(CURDIR))
VPATH := $(HERE)
endif
include $(PGXS)

# The tests of extension and Java are one: ./dev test.
ifeq ($(GENERATED),)
$(error there is no generated C: take a release, or run ./dev build in the work tree)
endif

# Where objects go, which make would look for beside the sources.
$(shell mkdir -p $(sort $(dir $(OBJS))))

-include $(OBJS:.o=.d)
# One without such a file was made by an earlier release of this file.
$(filter-out page.o generated.o $(patsubst %.d,%.o,$(wildcard $(OBJS:.o=.d))),$(OBJS)): $(HOST_HEADERS)

# A server that has the library mapped would crash if the file changed under it: the new one takes its place.
INSTALL_SHLIB = take_its_place() { $(INSTALL) -m 755 "$$1" "$$2.new" && mv -f "$$2.new" "$$2"; }; take_its_place

# The page of the health port, as a string.
page.o: $(HERE)src/http/page.html $(HERE)src/http/page.sed
	sed -f $(HERE)src/http/page.sed $< | $(CC) $(CFLAGS) -x c -c - -o $@

# Java's integers wrap around, so -fwrapv decides whether the code is right. The server's own flags
# are not for this code, except those that say which machine it is for. Debug information would be four
# fifths of the library; Java's stack traces do not need it.
GENERATED_CFLAGS = -std=gnu11 -O2 -fPIC -fvisibility=hidden -fwrapv -fno-strict-aliasing -w

# gcc 10 and later can optimize one file on all cores, as at link time. The result is an ordinary object.
GENERATED_OUTPUT = -c
GCC_VERSION := $(if $(wildcard $(shell $(CC) -print-prog-name=lto1)),$(shell $(CC) -dumpversion),0)
ifeq ($(filter 0 4 5 6 7 8 9,$(firstword $(subst ., ,$(GCC_VERSION)))),)
GENERATED_OUTPUT = -flto=$(shell nproc) -r -nostdlib -flinker-output=nolto-rel
endif

generated.o: $(GENERATED)/all.c $(wildcard $(GENERATED)/KEY)
	$(CC) $(filter -m% -march=%,$(CFLAGS)) $(GENERATED_CFLAGS) -iquote $(GENERATED) $(GENERATED_OUTPUT) $< -o $@
