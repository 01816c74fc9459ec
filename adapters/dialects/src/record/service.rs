/// An HTTP service that stores records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Service {
    /// Azure Cosmos DB, by its API for NoSQL: an item of a container that is partitioned by `/id`.
    Cosmos,
    /// An entity of a table of Azure Storage.
    AzureTable,
}
