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
    let looked = async {
        let probe = BlobName::of(b"tenure self-check");
        let answer = container.send(&probe, &inspect(), Bytes::new()).await?;
        container.decode(&answer, Observation::read)?;
        Ok::<_, StoreError>(())
    };
    container.background(looked).await.map_err(ConnectError::Unreachable)?;
    // The probe for hidden headers is not needed: CORS does not apply to this client.
    let about = container.send_to_container(ACCOUNT_METHOD, ACCOUNT_QUERY).await;
    let about = about.map_err(ConnectError::Unreachable)?;
    let mut guarantees = assess(read(&about))?;
    guarantees.findings.extend_from_slice(container.findings());
    Ok(guarantees)
}

fn assess(account: Answer<'_>) -> Result<Guarantees, ConnectError> {
    let mut settings = Settings::default();
    settings.read_account(account);
    let mut guarantees =
        Guarantees::new(Fencing::Durable, Tenancy::Term, Failover::Keeps, Fairness::None);
    for concern in settings.concerns() {
        if concern.is_unsafe() {
            return Err(ConnectError::Unsafe(concern.text().to_owned()));
        }
        if matches!(concern, SettingsIssue::GeoRedundant | SettingsIssue::UnknownRedundancy) {
            guarantees.failover = Failover::MayLose;
        }
        if concern == SettingsIssue::Emulator {
            guarantees.fencing = Fencing::LostWithData;
        }
        let sku = Settings::sku(account).filter(|_| concern == SettingsIssue::GeoRedundant);
        let sku = sku.map(|sku| format!(" (it is {})", sku.escape_default())).unwrap_or_default();
        guarantees.findings.push(Finding::new(format!("{}{sku}", concern.text())));
    }
    Ok(guarantees)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_that_is_copied_later_may_lose_a_lease() {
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
    fn an_emulator_promises_nothing_durable() {
        let headers = "server: Azurite-Blob/3.37.0\nx-ms-sku-name: Standard_LRS\n";
        let guarantees = assess(Answer::new(200, headers)).unwrap();
        assert_eq!(guarantees.fencing, Fencing::LostWithData);
    }
}
