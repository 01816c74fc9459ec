//! Tests the check of a server's settings through the C API.
#![allow(
    clippy::unwrap_used,
    clippy::undocumented_unsafe_blocks,
    reason = "a test may panic, and passes pointers to its own values"
)]

use std::{ffi::CStr, mem::zeroed};

use tenure_c::{tenure_answer_kind::*, tenure_result::*, tenure_store_kind::*, *};

const BUFFER_SIZE: usize = 4096;

/// The connection ID that each check starts with. It is also the backend's PID in the replies.
const CONNECTION_ID: u32 = 7;

/// More queries than any check sends, including repeats.
const MAX_QUERIES: usize = 16;

/// Runs a check, and passes each query's path and body to `respond`. Returns whether the server was
/// refused, and the text of the verdict.
fn check(
    store: tenure_store_kind,
    mut respond: impl FnMut(&mut tenure_settings, &str),
) -> (bool, String) {
    let mut buffer = [0; BUFFER_SIZE];
    let text = buffer.as_mut_ptr();
    // Neither 0 nor 1, which are the values that a verdict writes.
    let mut refused = 2;
    unsafe {
        let mut settings = zeroed();
        let mut next = zeroed();
        assert_eq!(tenure_settings_init(&raw mut settings, store as u32, CONNECTION_ID), TENURE_OK);

        for _ in 0..MAX_QUERIES {
            let result = tenure_settings_next(&raw mut settings, text, BUFFER_SIZE, &raw mut next);
            if result == TENURE_OK {
                break;
            }
            assert_eq!(result, TENURE_AGAIN);

            let headers = CStr::from_ptr(next.headers).to_str().unwrap();
            let is_cacheable = [c"GET", c"HEAD"].contains(&CStr::from_ptr(next.method));
            assert_eq!(headers.contains("Cache-Control: no-cache\r\n"), is_cacheable, "{headers}");

            let query = [next.path, next.body].map(|part| CStr::from_ptr(part).to_str().unwrap());
            let query = query.concat();
            let early =
                tenure_settings_verdict(&raw const settings, &raw mut refused, text, BUFFER_SIZE);
            assert_eq!(early, TENURE_INCOMPLETE);
            respond(&mut settings, &query);
        }

        let result =
            tenure_settings_verdict(&raw const settings, &raw mut refused, text, BUFFER_SIZE);
        assert_eq!(result, TENURE_OK);
        (refused == 1, CStr::from_ptr(text).to_str().unwrap().to_owned())
    }
}

/// Passes Redis's `reply` to the check.
fn redis(settings: &mut tenure_settings, reply: &str) -> tenure_result {
    unsafe { tenure_settings_read_redis(settings, reply.as_ptr(), reply.len(), &mut 0) }
}

/// Passes an HTTP response to the check.
fn http(settings: &mut tenure_settings, status: u32, headers: &str, body: &str) -> tenure_result {
    let answer = tenure_http_answer {
        status,
        headers: headers.as_ptr().cast(),
        headers_length: headers.len(),
        body: body.as_ptr().cast(),
        body_length: body.len(),
    };
    unsafe { tenure_settings_read_http(settings, &raw const answer) }
}

/// Passes these result rows to the check, and then the end of the result. `NULL` is no text.
fn rows(settings: &mut tenure_settings, rows: &[&[&str]]) {
    use tenure_value_kind::{TENURE_VALUE_NULL, TENURE_VALUE_TEXT};

    let cell = |text: &&str| tenure_value {
        kind: if *text == "NULL" { TENURE_VALUE_NULL } else { TENURE_VALUE_TEXT } as u32,
        integer: 0,
        bytes: text.as_ptr().cast(),
        length: text.len(),
    };
    let mut answer: tenure_answer = unsafe { zeroed() };
    for row in rows {
        let cells: Vec<_> = row.iter().map(cell).collect();
        answer.kind = TENURE_ANSWER_ROW as u32;
        answer.cells = cells.as_ptr();
        answer.count = cells.len();
        assert_eq!(unsafe { tenure_settings_read_sql(settings, &raw const answer) }, TENURE_OK);
    }
    answer.kind = TENURE_ANSWER_NO_ROW as u32;
    assert_eq!(unsafe { tenure_settings_read_sql(settings, &raw const answer) }, TENURE_OK);
}

/// Passes an error with this SQLSTATE to the check.
fn sql_error(settings: &mut tenure_settings, state: [u8; 5]) -> tenure_result {
    let state = state.map(|letter| letter.try_into().unwrap());
    let answer = tenure_answer { kind: TENURE_ANSWER_ERROR as u32, state, ..unsafe { zeroed() } };
    unsafe { tenure_settings_read_sql(settings, &raw const answer) }
}

#[test]
fn redis_that_evicts_locks_is_refused_unless_that_is_allowed() {
    for is_allowed in [false, true] {
        let (refused, text) = check(TENURE_STORE_REDIS, |settings, query| {
            let reply = match query {
                "INFO" => "$42\r\nmaxmemory:1\r\nmaxmemory_policy:volatile-lru\r\n",
                _ => "*0\r\n",
            };
            assert_eq!(redis(settings, reply), TENURE_OK);
            if is_allowed {
                assert_eq!(unsafe { tenure_settings_allow_eviction(settings) }, TENURE_OK);
            }
        });
        assert_eq!(refused, !is_allowed);
        assert!(text.contains(if refused { "option allow_eviction" } else { "volatile-lru" }));
    }
}

#[test]
fn redis_with_allkeys_eviction_is_refused_after_a_temporary_error() {
    let (refused, text) = check(TENURE_STORE_REDIS, |settings, query| {
        assert_eq!(redis(settings, "-LOADING the dataset\r\n"), TENURE_AGAIN);
        assert_eq!(redis(settings, "*2\r\n"), TENURE_INCOMPLETE);
        let reply = match query {
            "CONFIG GET maxmemory-policy" => "*2\r\n+maxmemory-policy\r\n+allkeys-lru\r\n",
            _ => "-NOPERM this user has no permissions\r\n",
        };
        assert_eq!(redis(settings, reply), TENURE_OK);
    });
    assert!(refused && text.contains("allkeys-lru") && text.lines().count() == 1, "{text}");
}

#[test]
fn hidden_settings_are_a_warning() {
    for store in [TENURE_STORE_POSTGRES, TENURE_STORE_MYSQL] {
        let (refused, text) = check(store, |settings, _| {
            // A connection failure (08006) repeats the query, but an access error (42000) ends it.
            assert_eq!(sql_error(settings, *b"08006"), TENURE_AGAIN);
            assert_eq!(sql_error(settings, *b"42000"), TENURE_OK);
        });
        assert!(!refused && !text.is_empty(), "{store:?}: {text}");
    }
}

#[test]
fn postgres_standby_is_refused() {
    let verdict = |standby, backend| {
        // The columns of the dialect's `settings.sql`. All but the first describe a safe server.
        let others = "180001,t,t,on,f,0,read committed,f,f,1,t,f,f,NULL,NULL".split(',');
        let row: Vec<_> = [standby].into_iter().chain(others).collect();
        check(TENURE_STORE_POSTGRES, |settings, query| match query {
            "SELECT pg_backend_pid()" => rows(settings, &[&[backend]]),
            _ => rows(settings, &[&row]),
        })
    };

    // A primary passes. A backend PID other than `CONNECTION_ID` reveals a pooler, which is a
    // warning. A standby is refused.
    assert_eq!(verdict("f", "7"), (false, String::new()));
    assert!(matches!(verdict("f", "8"), (false, pooled) if !pooled.is_empty()));
    assert!(matches!(verdict("t", "7"), (true, text) if text.contains("standby")));
}

#[test]
fn synchronous_standbys_need_a_program_that_sees_notices() {
    let is_warned = |declares: bool| {
        // The sixth and seventh columns say that the server has one synchronous standby.
        let row: Vec<_> =
            "f,180001,t,t,on,t,1,read committed,f,f,1,t,f,f,NULL,NULL".split(',').collect();
        let (_, text) = check(TENURE_STORE_POSTGRES, |settings, query| {
            assert_eq!(unsafe { tenure_settings_sees_notices(settings) }, TENURE_INCOMPLETE);
            if query != "SELECT pg_backend_pid()" {
                return rows(settings, &[&row]);
            }
            rows(settings, &[&["7"]]);
            if declares {
                assert_eq!(unsafe { tenure_settings_sees_notices(settings) }, TENURE_OK);
            }
        });
        text.contains("notices do not reach")
    };
    assert_eq!([is_warned(false), is_warned(true)], [true, false]);

    let routines = [c"SyncRepWaitForLSN", c"exec_stmt_raise", c""];
    let verdicts = routines
        .map(|name| unsafe { tenure_postgres_is_unreplicated(name.as_ptr(), name.count_bytes()) });
    assert_eq!(verdicts, [1, 0, 0]);
}

#[test]
fn read_only_mysql_is_refused() {
    let mut variables: &[&[&str]] = &[&["version", "9.6.0"], &["read_only", "ON"]];
    let (refused, text) =
        check(TENURE_STORE_MYSQL, |settings, _| rows(settings, std::mem::take(&mut variables)));
    assert!(refused && text.contains("read"), "{text}");
}

#[test]
fn corrupt_etcd_is_refused_after_a_temporary_error() {
    let (refused, text) = check(TENURE_STORE_ETCD, |settings, query| {
        let mut body = r#"{"header":{},"members":[{"ID":"1"}]}"#;
        if query.starts_with("/v3/maintenance/status") {
            assert_eq!(http(settings, 502, "", "<html>"), TENURE_AGAIN);
            body = r#"{"header":{},"version":"3.6.5","leader":"1","errors":["alarm:CORRUPT"]}"#;
        }
        assert_eq!(http(settings, 200, "", body), TENURE_OK);
    });
    assert!(refused && text.contains("CORRUPT"), "{text}");
}

#[test]
fn geo_redundant_azure_account_is_a_warning() {
    let (refused, text) = check(TENURE_STORE_AZURE_BLOB, |settings, query| {
        assert_eq!(query, "comp=properties&restype=account");
        assert_eq!(redis(settings, "+OK\r\n"), TENURE_ERROR_UNSUPPORTED);
        assert_eq!(http(settings, 200, "x-ms-sku-name: Standard_GRS\r\n", ""), TENURE_OK);
    });
    assert!(!refused && text.contains("asynchronously to another region"), "{text}");
}
