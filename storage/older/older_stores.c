#include "storage/older/older_stores.h"

#include <stddef.h>

#include "storage/command/abilities.h"

extern const char rules_3_log_sql[], rules_2_queue_sql[], rules_2_log_sql[], rules_2_changes_sql[],
    rules_2_usage_sql[], rules_2_job_sql[], rules_1_audit_sql[], rules_1_queue_sql[], rules_1_log_sql[],
    rules_1_changes_sql[], rules_1_task_sql[], rules_1_usage_sql[], rules_1_kv_sql[], rules_1_job_sql[],
    rules_1_blob_sql[];

const char *older_stores_file(uint8_t command_version, unsigned i)
{
    static const struct {
        const char *text;
        enum ability until;
    } files[] = {
        {rules_3_log_sql, ABILITY_LARGE_RECORDS},      {rules_2_queue_sql, ABILITY_REVISED_STORES},
        {rules_2_log_sql, ABILITY_REVISED_STORES},     {rules_2_changes_sql, ABILITY_REVISED_STORES},
        {rules_2_usage_sql, ABILITY_REVISED_STORES},   {rules_2_job_sql, ABILITY_REVISED_STORES},
        {rules_1_audit_sql, ABILITY_CORRECTED_STORES}, {rules_1_queue_sql, ABILITY_CORRECTED_STORES},
        {rules_1_log_sql, ABILITY_CORRECTED_STORES},   {rules_1_changes_sql, ABILITY_CORRECTED_STORES},
        {rules_1_task_sql, ABILITY_CORRECTED_STORES},  {rules_1_usage_sql, ABILITY_CORRECTED_STORES},
        {rules_1_kv_sql, ABILITY_CORRECTED_STORES},    {rules_1_job_sql, ABILITY_CORRECTED_STORES},
        {rules_1_blob_sql, ABILITY_CORRECTED_STORES},
    };

    return i < sizeof files / sizeof files[0] && !command_version_has(command_version, files[i].until)
               ? files[i].text
               : NULL;
}
