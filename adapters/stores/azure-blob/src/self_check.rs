use bytes::Bytes;
use tenure_dialects::azure_blob::{
    Answer, BlobName, Observation, inspect,
    settings::{ACCOUNT_METHOD, ACCOUNT_QUERY, Settings, SettingsIssue},
};
use tenure_store::{
    ConnectError, Failover, Fairness, Fencing, Finding, Guarantees, StoreError, Tenancy,
};

use crate::container::{Container, read};

/// Checks that this client may read the container, and judges the account's redundancy.
pub(crate) async fn self_check(container: &Container) -> Result<Guarantees, ConnectError> {
    let read_probe = async {
        let probe = BlobName::of(b"tenure self-check");
        let answer = container.send(&probe, &inspect(), Bytes::new()).await?;
        container.decode(&answer, Observation::read)?;
        Ok::<_, StoreError>(())
    };
    container.background(read_probe).await.map_err(ConnectError::Unreachable)?;

    // The dialect's check for headers that CORS hides is skipped, because it concerns only
    // browsers.
    let account = container.send_to_container(ACCOUNT_METHOD, ACCOUNT_QUERY).await;
    let account = account.map_err(ConnectError::Unreachable)?;
    let mut guarantees = assess(read(&account))?;
    guarantees.findings.extend_from_slice(container.findings());
    Ok(guarantees)
}

/// Returns the guarantees that follow from the account's properties, or refuses the account.
fn assess(account: Answer<'_>) -> Result<Guarantees, ConnectError> {
    let mut settings = Settings::default();
    settings.read_account(account);
    let mut guarantees =
        Guarantees::new(Fencing::Durable, Tenancy::Term, Failover::Keeps, Fairness::None);
    for issue in settings.concerns() {
        if issue.is_unsafe() {
            return Err(ConnectError::Unsafe(issue.text().to_owned()));
        }
        if matches!(issue, SettingsIssue::GeoRedundant | SettingsIssue::UnknownRedundancy) {
            guarantees.failover = Failover::MayLose;
        }
        if issue == SettingsIssue::Emulator {
            guarantees.fencing = Fencing::LostWithData;
        }
        let mut text = issue.text().to_owned();
        if issue == SettingsIssue::GeoRedundant
            && let Some(sku) = Settings::sku(account)
        {
            text.push_str(&format!(" (it is {})", sku.escape_default()));
        }
        guarantees.findings.push(Finding::new(text));
    }
    Ok(guarantees)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn geo_redundant_or_unknown_account_may_lose_a_lease() {
        for (headers, failover, findings) in [
            ("server: Windows-Azure-Blob/1.0\nx-ms-sku-name: Standard_LRS\n", Failover::Keeps, 0),
            ("x-ms-sku-name: Premium_ZRS\n", Failover::Keeps, 0),
            ("x-ms-sku-name: Standard_RAGZRS\n", Failover::MayLose, 1),
            ("x-ms-sku-name: Standard_GRS\n", Failover::MayLose, 1),
            ("x-ms-error-code: AuthorizationFailure\n", Failover::MayLose, 1),
        ] {
            let guarantees = assess(Answer::new(200, headers)).unwrap();
            assert_eq!(guarantees.fencing, Fencing::Durable);
            let found = (guarantees.failover, guarantees.findings.len());
            assert_eq!(found, (failover, findings), "{headers}");
        }
    }

    #[test]
    fn emulator_is_not_durable() {
        let headers = "server: Azurite-Blob/3.37.0\nx-ms-sku-name: Standard_LRS\n";
        let guarantees = assess(Answer::new(200, headers)).unwrap();
        assert_eq!(guarantees.fencing, Fencing::LostWithData);
    }
}
