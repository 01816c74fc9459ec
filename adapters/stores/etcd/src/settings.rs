//! Reads one member's settings over gRPC.

use prost::Message;
use tenure_dialects::etcd::settings::{Query, Settings};
use tokio::time::Instant;

use crate::{connection::Connection, error::CallError, proto};

pub(crate) async fn read(connection: &Connection, deadline: Instant) -> Settings {
    let mut reader = Reader { connection, deadline, settings: Settings::default() };
    if let Some(status) = reader.ask(Query::Status, proto::STATUS).await {
        note_status(&mut reader.settings, &status);
    }

    let list: Option<proto::MemberListResponse> =
        reader.ask(Query::Members, proto::MEMBER_LIST).await;
    if let Some(proto::MemberListResponse { header, members }) = list {
        reader.settings.note_cluster(header.map_or(0, |header| header.cluster_id));
        reader.settings.note_voters(members.iter().filter(|member| !member.is_learner).count());
    }

    if let Some(proto::AlarmResponse { alarms }) = reader.ask(Query::Alarms, proto::ALARM).await {
        // The numbers are the values of etcd's `AlarmType`.
        reader.settings.note_alarms(alarms.iter().map(|member| match member.alarm {
            1 => &b"NOSPACE"[..],
            2 => b"CORRUPT",
            _ => b"",
        }));
    }
    reader.settings
}

pub(crate) fn note_status(settings: &mut Settings, status: &proto::StatusResponse) {
    settings.note_cluster(status.header.map_or(0, |header| header.cluster_id));
    settings.note_status(status.version.as_bytes(), status.leader, status.is_learner);
    settings.note_alarms(status.errors.iter().map(String::as_bytes));
}

struct Reader<'a> {
    connection: &'a Connection,
    deadline: Instant,
    settings: Settings,
}

impl Reader<'_> {
    /// Sends an empty request, which for `Alarm` means "list all". Returns `None` if the query is
    /// not needed, or fails.
    async fn ask<A>(&mut self, query: Query, path: &'static str) -> Option<A>
    where
        A: Message + Default + 'static,
    {
        if !self.settings.needs(query) {
            return None;
        }
        let answer = self.connection.unary(path, proto::Nothing {}, self.deadline).await;
        if let Err(CallError::Server(error)) = &answer {
            self.settings.note_error(query, error.code, &error.message);
        }
        answer.ok()
    }
}
