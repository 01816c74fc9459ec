/// An HTTP service that stores records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Service {
    /// Azure Cosmos DB for NoSQL. A record is an item in a container that is partitioned by `/id`.
    Cosmos,
    /// Azure Table Storage. A record is an entity in a table.
    AzureTable,
}
