SELECT CAST(mod(txid_current(), 4294967296) AS text) AS id WHERE random() >= 0
