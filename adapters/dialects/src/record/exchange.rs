use core::fmt::{self, Display};

use super::{
    Answer, DialectError, Document, Id, Operation, Record, Service, Version, age, cosmos, document,
    leader::Value, table,
};
use crate::{http::header, json::Json};

/// Encodes one record operation as an HTTP request, and decodes the response. The driver adds the
/// collection's address, the credentials and the date, and for Cosmos DB the session token.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "a driver builds it")]
pub struct Exchange<'n> {
    /// The service.
    pub service: Service,
    /// The record's id.
    pub id: Id<'n>,
    /// The operation.
    pub operation: Operation,
    /// The value to write, if this is a leader's record.
    pub value: Option<Value<'n>>,
}

/// A part of a request, with the function that formats it.
struct Part<'a, 'n>(&'a Exchange<'n>, fn(&Exchange<'n>, &mut fmt::Formatter<'_>) -> fmt::Result);

impl Display for Part<'_, '_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (self.1)(self.0, f)
    }
}

impl Exchange<'_> {
    /// Returns the HTTP method.
    #[must_use]
    pub const fn method(&self) -> &'static str {
        match self.operation {
            Operation::Read => "GET",
            Operation::Create(_) => "POST",
            Operation::Replace(..) => "PUT",
        }
    }

    /// Returns the path, relative to the collection or table.
    #[must_use]
    pub fn path(&self) -> impl Display {
        Part(self, |exchange, f| match exchange.service {
            Service::Cosmos => cosmos::path(exchange.id, exchange.operation, f),
            Service::AzureTable => table::path(exchange.id, exchange.operation, f),
        })
    }

    /// Returns the headers, one on each line.
    #[must_use]
    pub fn headers(&self) -> impl Display {
        Part(self, |exchange, f| {
            match exchange.service {
                Service::Cosmos => cosmos::headers(exchange.id, f)?,
                Service::AzureTable => table::headers(f)?,
            }
            match exchange.operation {
                Operation::Read => Ok(()),
                Operation::Create(_) => f.write_str("\ncontent-type: application/json"),
                Operation::Replace(_, version) => {
                    let version = version.as_str();
                    write!(f, "\ncontent-type: application/json\nif-match: {version}")
                }
            }
        })
    }

    /// Returns the body, which may be empty.
    #[must_use]
    pub fn body(&self) -> impl Display {
        Part(self, |exchange, f| {
            let (Operation::Create(record) | Operation::Replace(record, _)) = exchange.operation
            else {
                return Ok(());
            };
            match exchange.service {
                Service::Cosmos => cosmos::write(exchange.id, record, f)?,
                Service::AzureTable => table::write(exchange.id, record, f)?,
            }
            if let Some(value) = &exchange.value {
                value.fmt(f)?;
            }
            write!(f, ",\"writes\":\"{}\"}}", exchange.operation.writes())
        })
    }

    /// Decodes the response. `headers` has one header on each line.
    #[must_use]
    pub fn read(&self, status: u16, headers: &str, body: &[u8]) -> Answer {
        let version = header(headers, "etag").and_then(Version::read);
        match (self.operation, status, version) {
            (Operation::Read, 200, Some(version)) => match self.parse(body) {
                Some((record, writes)) => {
                    let age = age::of(self.service, headers, body);
                    Answer::Found(record, version.with_writes(writes), age)
                }
                None => Answer::Failed(DialectError::NoRecord),
            },
            (Operation::Create(_) | Operation::Replace(..), 200 | 201 | 204, Some(version)) => {
                Answer::Written(version.with_writes(self.operation.writes()))
            }
            (_, 404, _) if is_collection_missing(headers, body) => {
                Answer::Failed(DialectError::NoCollection)
            }
            (_, 404, _) if DialectError::of(status, headers) == DialectError::Lagging => {
                Answer::Failed(DialectError::Lagging)
            }
            (Operation::Read, 404, _) => Answer::Missing,
            // Cosmos DB returns 449 when concurrent writes conflict and it did not apply this one.
            (Operation::Create(_), 409 | 449, _) => Answer::Changed,
            (Operation::Replace(..), 404 | 409 | 412 | 449, _) => Answer::Changed,
            (_, status, _) => Answer::Failed(DialectError::of(status, headers)),
        }
    }

    /// Returns the record and its write counter. In Cosmos DB an application's item may have a
    /// lock's id, so Tenure's items carry a marker. In a table, the row key tells them apart.
    fn parse(&self, body: &[u8]) -> Option<(Record, u64)> {
        match self.service {
            Service::Cosmos => Document::read(body),
            Service::AzureTable => document::parse(body),
        }
    }
}

/// Tells a missing container or table from a missing record. Both have the status 404.
fn is_collection_missing(headers: &str, body: &[u8]) -> bool {
    let code = Json::read(body).and_then(|body| body.get("odata.error")?.get("code")?.text());
    code == Some(b"TableNotFound") || header(headers, "x-ms-substatus") == Some("1003")
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use core::time::Duration;

    use tenure_core::{Leader, Nonce, Token};

    use super::{
        super::{Holder, Record},
        *,
    };

    const SERVICES: [Service; 2] = [Service::Cosmos, Service::AzureTable];

    fn held() -> Record {
        let nonce = Nonce::from_bytes([7; 16]);
        let holder = Some(Holder { nonce, term: Duration::from_secs(30) });
        Record { token: Some(Token::MAX), holder }
    }

    fn exchange(service: Service, operation: Operation) -> Exchange<'static> {
        Exchange { service, id: Id::of_lock(b"nightly"), operation, value: None }
    }

    #[test]
    fn a_record_is_replaced_only_under_its_version() {
        let version = Version::read("\"7\"").unwrap();
        for service in SERVICES {
            let replace = exchange(service, Operation::Replace(held(), version));
            assert_eq!(replace.method(), "PUT");
            assert!(replace.headers().to_string().contains("if-match: \"7\""));
            let create = exchange(service, Operation::Create(held()));
            assert_eq!(create.method(), "POST");
            assert!(!create.headers().to_string().contains("upsert"));
        }
    }

    #[test]
    fn record_round_trips() {
        for service in SERVICES {
            for record in [held(), Record { holder: None, ..held() }, Record::default()] {
                let body = exchange(service, Operation::Create(record)).body().to_string();
                let read = exchange(service, Operation::Read);
                let version = Version::read("7").unwrap();
                let answer = read.read(200, "etag: 7\n", body.as_bytes());
                assert_eq!(answer, Answer::Found(record, version, Duration::ZERO), "{body}");
            }
        }
    }

    #[test]
    fn a_record_without_a_counter_is_read_and_each_renewal_differs() {
        for service in SERVICES {
            let mut bodies = alloc::vec![r#"{"tenure":1,"token":"3"}"#.to_string()];
            for _ in 0..3 {
                let stored = bodies.last().unwrap().as_bytes();
                let answer = exchange(service, Operation::Read).read(200, "etag: 7", stored);
                let Answer::Found(record, version, _) = answer else { panic!("{answer:?}") };
                let body =
                    exchange(service, Operation::Replace(record, version)).body().to_string();
                assert!(!bodies.contains(&body), "{body}");
                bodies.push(body);
            }
        }
    }

    #[test]
    fn a_leaders_value_is_read() {
        let nonce = Nonce::from_bytes([7; 16]);
        let leader = Leader { nonce, token: Token::MAX, edition: 2 };
        for service in SERVICES {
            for bytes in [&b""[..], b"10.0.0.7:80", b"\0\xff\"\\"] {
                let record = Record { token: Some(leader.token), holder: None };
                let value = Some(Value { leader, bytes });
                let publish = Exchange { value, ..exchange(service, Operation::Create(record)) };
                let body = publish.body().to_string();
                let mut buffer = [0; 64];
                assert_eq!(Value::read(body.as_bytes(), &mut buffer), value, "{body}");
                let answer =
                    exchange(service, Operation::Read).read(200, "etag: 7", body.as_bytes());
                let version = Version::read("7").unwrap();
                assert_eq!(answer, Answer::Found(record, version, Duration::ZERO));
            }
        }
        assert_eq!(Value::read(b"{}", &mut []), None);
    }

    #[test]
    fn responses_are_classified() {
        let version = Version::read("7").unwrap();
        let record = Record::default();
        let read = Operation::Read;
        let create = Operation::Create(record);
        let replace = Operation::Replace(record, version);
        let later = |millis| {
            let retry_after = Some(Duration::from_millis(millis));
            Answer::Failed(DialectError::Throttled { retry_after })
        };
        let no_table = r#"{"odata.error":{"code":"TableNotFound"}}"#;
        for (operation, status, headers, body, answer) in [
            (read, 404, "", "{}", Answer::Missing),
            (read, 404, "", no_table, Answer::Failed(DialectError::NoCollection)),
            (create, 404, "x-ms-substatus: 1003", "", Answer::Failed(DialectError::NoCollection)),
            (read, 200, "etag: 7", "{}", Answer::Failed(DialectError::NoRecord)),
            (read, 200, "etag: 7", "<html>", Answer::Failed(DialectError::NoRecord)),
            (read, 200, "", "{}", Answer::Failed(DialectError::Answered(200))),
            (create, 201, "etag: 7", "", Answer::Written(version)),
            (create, 409, "", "", Answer::Changed),
            (create, 412, "", "", Answer::Failed(DialectError::Answered(412))),
            (replace, 204, "etag: 7", "", Answer::Written(version)),
            (replace, 412, "", "", Answer::Changed),
            (replace, 404, "", "", Answer::Changed),
            (replace, 449, "", "", Answer::Changed),
            (replace, 403, "", "", Answer::Failed(DialectError::Denied)),
            (replace, 403, "x-ms-substatus: 3", "", Answer::Failed(DialectError::Moving)),
            (read, 403, "x-ms-substatus: 1008", "", Answer::Failed(DialectError::Moving)),
            (replace, 429, "x-ms-retry-after-ms: 70", "", later(70)),
            (read, 429, "retry-after: 2", "", later(2_000)),
            (replace, 503, "", "", Answer::Failed(DialectError::Answered(503))),
        ] {
            for service in SERVICES {
                let answered = exchange(service, operation).read(status, headers, body.as_bytes());
                assert_eq!(answered, answer, "{operation:?} {status} {headers}");
            }
        }
    }
}
