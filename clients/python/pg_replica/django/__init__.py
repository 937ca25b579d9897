"""A database backend for Django: "ENGINE": "pg_replica.django"."""
