# The usual commands of an extension, for a clone of the repository. ./dev does the work: see ./dev help.
# PG_CONFIG and DESTDIR count as they do with PGXS. The source archive has extension/Makefile in this place.

# ./dev runs a make of its own, with its own number of jobs.
DEV = MAKEFLAGS= ./dev

.PHONY: all install check clean
.NOTPARALLEL:

all:
	@$(DEV) build

install:
	@$(DEV) install

check:
	@$(DEV) test

clean:
	@$(DEV) clean
