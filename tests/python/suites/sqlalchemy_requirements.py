"""Tells SQLAlchemy's compliance suite what the database can do, where that differs from the suite's defaults."""

import sqlalchemy
from sqlalchemy.testing import exclusions
from sqlalchemy.testing.requirements import SuiteRequirements

SUPPORTED = """
    autocommit check_constraint_reflection computed_columns computed_columns_reflect_persisted computed_columns_stored
    computed_columns_virtual ctes ctes_with_update_delete date_historic datetime_historic datetime_literals dbapi_lastrowid expression_server_defaults
    fk_constraint_option_reflection_ondelete_restrict fk_constraint_option_reflection_onupdate_restrict foreign_key_constraint_name_reflection
    foreign_key_constraint_option_reflection_ondelete foreign_key_constraint_option_reflection_onupdate index_ddl_if_exists indexes_with_expressions
    infinity_floats inline_check_constraint_reflection isolation_level json_type legacy_unconditional_json_extract percent_schema_names
    precision_numerics_enotation_large reflects_pk_names regexp_match server_defaults supports_bitwise_and supports_bitwise_not supports_bitwise_or
    supports_bitwise_shift table_ddl_if_exists timestamp_microseconds tuple_in unicode_ddl views window_functions
"""
NOT_IN_QUORATE = "schemas temp_table_reflection temporary_tables"  # they need ATTACH and TEMP
NOT_IN_SQLITE = "implicitly_named_constraints parens_in_union_contained_select_w_limit_offset parens_in_union_contained_select_wo_limit_offset"


class Requirements(SuiteRequirements):
    def get_isolation_levels(self, config: object) -> dict[str, object]:
        return {"default": "SERIALIZABLE", "supported": ["READ UNCOMMITTED", "SERIALIZABLE", "AUTOCOMMIT"]}

    def get_order_by_collation(self, config: object) -> str:
        return "NOCASE"

    @property
    def update_from(self) -> object:
        return exclusions.closed() if sqlalchemy.__version__.startswith("1.") else exclusions.open()


for name in SUPPORTED.split():
    setattr(Requirements, name, property(lambda _: exclusions.open()))
for name in f"{NOT_IN_QUORATE} {NOT_IN_SQLITE}".split():
    setattr(Requirements, name, property(lambda _: exclusions.closed()))
