-- How long Redis keeps the evidence that an operator has broken a lock: a day, however short the retention is.
-- The old holder reads that evidence before it acquires its lock again.
local trace_ms = 86400000
