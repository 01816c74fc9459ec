use serde_json::Value;
use tenure_dialects::record::Operation;
use tenure_store::{ConnectError, Failover, Fairness, Fencing, Finding, Guarantees, Tenancy};
use tenure_support::record::{self, Backend as _, Key};

use crate::{account::Account, collection::Collection};

/// Checks that this client may read the records, and judges the account's settings.
pub(crate) async fn self_check(collection: &Collection) -> Result<Guarantees, ConnectError> {
    let probe = collection.send(Key::Lock(b"tenure self-check"), Operation::Read, None);
    let (_, response) = collection.background(probe).await.map_err(ConnectError::Unreachable)?;
    let mut guarantees = match collection {
        Collection::Table { account, .. } => {
            let mut guarantees = table_guarantees();
            guarantees.findings.extend_from_slice(account.findings());
            guarantees
        }
        Collection::Cosmos { account, .. } => {
            let account_properties = read_properties(collection, account, "/").await?;
            let container = read_properties(collection, account, &collection.path()).await?;
            assess(&account_properties, &container)?
        }
    };
    if is_emulated(&response.headers) {
        guarantees.fencing = Fencing::LostWithData;
        let text = "this is an emulator: its data may not be durable";
        guarantees.findings.push(Finding::new(text));
        // Only an emulator is probed for conditional writes. Azure is known to enforce them.
        guarantees.findings.extend(record::probe(collection).await?);
    }
    Ok(guarantees)
}

/// Returns whether a response lacks the headers with which the real services identify themselves.
fn is_emulated(headers: &str) -> bool {
    !headers.contains("x-ms-gatewayversion: ") && !headers.contains("server: Windows-Azure-Table")
}

/// Reads the properties of the account or the container.
async fn read_properties(
    collection: &Collection,
    account: &Account,
    path: &str,
) -> Result<Value, ConnectError> {
    let request = account.ask("GET", path, &"x-ms-version: 2018-12-31", String::new());
    let answer = collection.background(request).await.map_err(ConnectError::Unreachable)?;
    if answer.status == 200 {
        return Ok(serde_json::from_slice(&answer.body).unwrap_or_default());
    }
    Err(ConnectError::Unreachable(collection.unexpected(&answer)))
}

/// Returns the guarantees that follow from these properties, or refuses the account.
fn assess(properties: &Value, container: &Value) -> Result<Guarantees, ConnectError> {
    if properties["enableMultipleWriteLocations"] != Value::Bool(false) {
        return Err(ConnectError::Unsafe(
            "the account accepts writes in several regions, and each of them can grant the same \
             lock: use an account with one write region"
                .into(),
        ));
    }
    if container["partitionKey"]["paths"] != serde_json::json!(["/id"]) {
        return Err(ConnectError::Unsafe(
            "the container is not partitioned by /id: create a new one with `tenure store init`"
                .into(),
        ));
    }

    let mut findings = Vec::new();
    let regions = properties["readableLocations"].as_array().map_or(0, Vec::len);
    let consistency = &properties["userConsistencyPolicy"]["defaultConsistencyLevel"];
    if consistency == "Eventual" || consistency == "ConsistentPrefix" {
        findings.push(Finding::new(
            "the account's consistency level allows stale reads: locks stay exclusive, but a \
             holder may lose its lease early; use Session or a stronger level",
        ));
    }
    let strong = consistency == "Strong";
    let failover = if regions == 1 || strong {
        Failover::Keeps
    } else {
        findings.push(Finding::new(
            "the account replicates to other regions asynchronously: a failover may lose a lease \
             and repeat tokens, unless the consistency level is Strong",
        ));
        Failover::MayLose
    };
    let mut guarantees = Guarantees::new(Fencing::Durable, Tenancy::Term, failover, Fairness::None);
    guarantees.findings = findings;
    Ok(guarantees)
}

fn table_guarantees() -> Guarantees {
    let mut guarantees =
        Guarantees::new(Fencing::Durable, Tenancy::Term, Failover::MayLose, Fairness::None);
    guarantees.findings.push(Finding::new(
        "cannot tell whether the table's account is geo-redundant, in which case a failover may \
         lose a lease and repeat tokens; Standard_ZRS and Standard_LRS accounts are not",
    ));
    guarantees
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns an account's properties. `several` is whether it accepts writes in several regions.
    fn account(several: bool, regions: usize, consistency: &str) -> Value {
        json!({
            "enableMultipleWriteLocations": several,
            "readableLocations": vec![json!({}); regions],
            "userConsistencyPolicy": { "defaultConsistencyLevel": consistency },
        })
    }

    #[test]
    fn an_account_that_is_written_in_several_regions_is_refused() {
        let container = json!({ "partitionKey": { "paths": ["/id"] } });
        for properties in [account(true, 2, "Session"), json!({}), Value::Null] {
            let Err(ConnectError::Unsafe(text)) = assess(&properties, &container) else { panic!() };
            assert!(text.contains("several regions"), "{text}");
        }
        let other = json!({ "partitionKey": { "paths": ["/city"] } });
        let refused = assess(&account(false, 1, "Session"), &other);
        assert!(matches!(refused, Err(ConnectError::Unsafe(_))), "{refused:?}");
    }

    #[test]
    fn failover_is_safe_with_one_region_or_strong_consistency() {
        let container = json!({ "partitionKey": { "paths": ["/id"] } });
        for (regions, consistency, failover) in [
            (1, "Session", Failover::Keeps),
            (2, "Strong", Failover::Keeps),
            (2, "BoundedStaleness", Failover::MayLose),
        ] {
            let found = assess(&account(false, regions, consistency), &container).unwrap();
            assert_eq!((found.fencing, found.failover), (Fencing::Durable, failover));
        }
    }

    #[test]
    fn an_emulator_is_detected_by_missing_headers() {
        for (headers, emulated) in [
            ("server: Compute\nx-ms-gatewayversion: 2.0.0\n", false),
            ("server: Windows-Azure-Table/1.0 Microsoft-HTTPAPI/2.0\n", false),
            ("server: Azurite-Table/3.37.0\n", true),
            ("", true),
        ] {
            assert_eq!(is_emulated(headers), emulated, "{headers}");
        }
    }
}
