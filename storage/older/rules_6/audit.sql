-- The procedures of audit.sql as entries of rules 6 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure rule.forget_audit(keys) new
