//! Tests PostgreSQL with Supabase's default grants, which open every new table to its HTTP API.
//!
//! That API uses the role `anon` for visitors, and `authenticated` for users who are signed in.

use tenure_servers::{Server, postgres, url};

use crate::{
    sql_clients::{psql, succeed},
    support::{Home, stderr},
};

/// The short names of all of Tenure's tables and sequences, as [`writable_by`] returns them.
const EVERYTHING: &str = "fence holder intact leader lease reserve token";

fn start() -> Server {
    let server = postgres::start(&[]).unwrap();
    psql(
        &server,
        "CREATE ROLE anon LOGIN; CREATE ROLE authenticated LOGIN;
        ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO anon, authenticated;
        ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON SEQUENCES TO anon, authenticated",
    );
    server
}

/// Returns the short names of all tables and sequences that `role` may update.
fn writable_by(server: &Server, role: &str) -> String {
    let query = format!(
        "SELECT string_agg(replace(relname, 'tenure_v1_', ''), ' ' ORDER BY relname) FROM pg_class
        WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'S')
            AND has_table_privilege('{role}', oid, 'UPDATE')"
    );
    psql(server, &query)
}

/// Runs `tenure store init`, and returns its warnings about `role`, which `doctor` must repeat.
fn init(url: &str, role: &str) -> Vec<String> {
    let home = Home::new();
    let output = home.output(["store", "init", url]);
    assert!(output.status.success(), "{}", stderr(&output));

    let start = format!("the role {role},");
    let warnings = |text: &str| -> Vec<String> {
        text.lines().filter_map(|line| Some(line.split_once(&start)?.1.to_owned())).collect()
    };
    let shown = warnings(&stderr(&output));
    assert_eq!(shown, warnings(&succeed(&mut home.tenure(["doctor", url]))));
    shown
}

/// Returns the `REVOKE` statement that a warning suggests.
fn statement(warning: &str) -> &str {
    &warning[warning.find("REVOKE").expect(warning)..]
}

#[test]
fn new_tables_are_closed_to_visitors_and_users() {
    let server = start();
    let url = url("postgres", &[server.port()]);
    for role in ["anon", "authenticated"] {
        assert_eq!(init(&url, role), [""; 0]);
        assert_eq!(writable_by(&server, role), "");
    }
}

#[test]
fn init_takes_away_the_default_grant_that_an_earlier_release_left_to_users() {
    let server = start();
    let url = url("postgres", &[server.port()]);
    init(&url, "authenticated");
    psql(
        &server,
        "CREATE TABLE orders ();
        GRANT ALL ON ALL TABLES IN SCHEMA public TO authenticated;
        GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO authenticated",
    );

    assert_eq!(init(&url, "authenticated"), [""; 0]);
    assert_eq!(writable_by(&server, "authenticated"), "orders");
    let reads = "SELECT has_table_privilege('authenticated', 'tenure_v1_holder', 'SELECT')";
    assert_eq!(psql(&server, reads), "f");
}

#[test]
fn a_users_error_names_the_grant_for_fenced_writes_which_survives_init() {
    const GRANT: &str = "GRANT SELECT, INSERT, UPDATE ON tenure_v1_fence TO authenticated";
    let server = start();
    let url = url("postgres", &[server.port()]);
    init(&url, "authenticated");
    psql(
        &server,
        "CREATE FUNCTION denial(call text) RETURNS text LANGUAGE plpgsql SET ROLE authenticated AS $$
        BEGIN EXECUTE 'SELECT ' || call; RETURN 'none';
        EXCEPTION WHEN insufficient_privilege THEN RETURN SQLERRM; END $$",
    );
    let denials = || {
        ["install", "admit", "install_read", "admit_read"]
            .map(|call| psql(&server, &format!("SELECT denial('tenure_{call}(''orders'', 7)')")))
    };
    for denial in denials() {
        assert!(denial.contains(GRANT), "{denial}");
    }

    psql(&server, GRANT);
    let [warning] = &init(&url, "authenticated")[..] else { panic!("expected one warning") };
    assert_eq!(denials(), ["none"; 4]);
    assert_eq!(writable_by(&server, "authenticated"), "fence");

    psql(&server, &format!("SET search_path = ''; {}", statement(warning)));
    assert_eq!(writable_by(&server, "authenticated"), "");
}

#[test]
fn the_printed_schema_changes_no_existing_grant_of_visitors() {
    let server = start();
    let schema = succeed(&mut Home::new().tenure(["store", "schema", "postgres"]));
    psql(&server, "CREATE TABLE orders ()");
    psql(&server, &schema);
    assert_eq!(writable_by(&server, "anon"), "orders");

    psql(&server, "GRANT ALL ON tenure_v1_lease TO anon; DROP TABLE tenure_v1_holder");
    psql(&server, &schema);
    assert_eq!(writable_by(&server, "anon"), "orders lease");
}

#[test]
fn every_way_to_change_something_gets_a_warning_and_a_statement_that_ends_it() {
    let server = start();
    let url = url("postgres+advisory", &[server.port()]);
    init(&url, "anon");
    psql(&server, "GRANT SELECT ON ALL TABLES IN SCHEMA public TO anon");
    for (grant, expected) in [
        ("DELETE ON tenure_v1_lease TO anon", "lease FROM anon;"),
        ("TRUNCATE ON tenure_v1_leader TO anon", "leader FROM anon;"),
        ("UPDATE (token) ON tenure_v1_fence TO anon", "fence FROM anon;"),
        ("UPDATE ON tenure_v1_token TO anon", "token FROM anon;"),
        ("INSERT ON tenure_v1_holder TO PUBLIC", "holder FROM anon, PUBLIC;"),
    ] {
        psql(&server, &format!("GRANT {grant}"));
        let [warning] = &init(&url, "anon")[..] else { panic!("no warning of {grant}") };
        assert_eq!(statement(warning), format!("REVOKE ALL ON public.tenure_v1_{expected}"));
        psql(&server, statement(warning));
    }
    assert_eq!(init(&url, "anon"), [""; 0]);
}

#[test]
fn an_owner_keeps_its_rights() {
    for role in ["anon", "authenticated"] {
        let server = start();
        psql(&server, &format!("GRANT ALL ON SCHEMA public TO {role}"));
        let url = format!("postgres://{role}@127.0.0.1:{}/postgres", server.port());
        let [warning] = &init(&url, role)[..] else { panic!("expected one warning") };
        assert!(!warning.contains("REVOKE"), "{warning}");
        assert_eq!(writable_by(&server, role), EVERYTHING);
    }
}
