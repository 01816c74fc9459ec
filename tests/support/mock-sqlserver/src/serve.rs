//! Accepts connections, and answers each message of SQL Server's protocol (TDS) from the model.

use std::{io, net::TcpListener as StdListener};

use mssql_mock_tds::{
    ColumnDefinition, ColumnValue, QueryResponse, Row, SqlDataType, TerminalError,
    protocol::{
        MAX_PACKET_SIZE, PACKET_HEADER_SIZE, PacketHeader, PacketStatus, PacketType,
        build_done_token, build_login_ack, build_prelogin_response, build_query_result,
        build_transaction_manager_response, parse_sql_batch, parse_transaction_manager_request,
    },
};
use tenure_dialects::sqlserver::{SCHEMA, SCHEMA_END, SESSION};
use tokio::{
    io::AsyncWriteExt as _,
    net::{TcpListener, TcpStream},
};

use crate::{
    model::{Model, Outcome, Session},
    wire::{Value, parse_execute_sql, parse_login, read_message},
};

/// "Login failed for user."
const LOGIN_FAILED: u32 = 18_456;

/// "Incorrect syntax": the reply to any request that the mock does not recognise.
const UNRECOGNISED: u32 = 102;

/// Accepts connections until the future is dropped.
pub(crate) async fn serve(listener: StdListener, model: Model) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    loop {
        let Ok((stream, _)) = listener.accept().await else { continue };
        let model = model.clone();
        tokio::spawn(async move {
            let _ = stream.set_nodelay(true);
            let session = model.session();
            // Dropping the session frees its locks.
            let _ = serve_connection(stream, &session).await;
        });
    }
}

/// Answers one client's messages until its connection ends.
async fn serve_connection(mut stream: TcpStream, session: &Session) -> io::Result<()> {
    let mut logged_in = false;
    loop {
        let (kind, body) = read_message(&mut stream).await?;
        let answer = match PacketType::try_from(kind).map_err(io::Error::other)? {
            PacketType::PreLogin => build_prelogin_response().to_vec(),
            PacketType::Login7 => {
                let (user, password) = parse_login(&body).unwrap_or_default();
                logged_in = user == "tenure" && password == "pass@word";
                let mut tokens = build_login_ack();
                tokens.extend_from_slice(&build_done_token(0));
                // A real server does not repeat the password, but a proxy might.
                let text = format!("Login failed for user '{user}' with '{password}'.");
                if logged_in { packet(&tokens) } else { error_with_text(LOGIN_FAILED, &text) }
            }
            _ if !logged_in => error(LOGIN_FAILED),
            PacketType::SqlBatch => {
                let text = parse_sql_batch(&body).map_err(io::Error::other)?;
                answer_batch(&text, session)
            }
            PacketType::RpcRequest => match parse_execute_sql(&body) {
                Some((text, values)) => rows(session.execute(&text, &values)),
                None => error(UNRECOGNISED),
            },
            PacketType::TransactionManager => {
                let request = parse_transaction_manager_request(&body).unwrap_or(0);
                session.transact(request);
                packet(&build_transaction_manager_response(request))
            }
            PacketType::FedAuthToken | PacketType::TabularResult | PacketType::Attention => {
                error(UNRECOGNISED)
            }
        };
        stream.write_all(&answer).await?;
    }
}

/// Answers a batch of plain SQL. Only the schema's batches and the session's setup are recognised.
fn answer_batch(text: &str, session: &Session) -> Vec<u8> {
    // `parse_sql_batch` has trimmed the text.
    if SCHEMA.iter().any(|batch| batch.trim() == text) {
        session.prepare();
    } else if text != SESSION.trim() && text != SCHEMA_END.trim() {
        return error(UNRECOGNISED);
    }
    packet(&build_done_token(0))
}

/// Encodes a statement's rows or its error as a response.
fn rows(outcome: Outcome) -> Vec<u8> {
    let rows = match outcome {
        Ok(rows) if rows.is_empty() => return packet(&build_done_token(0)),
        Ok(rows) => rows,
        Err(number) => return error(number.unwrap_or(UNRECOGNISED)),
    };
    let kinds: Vec<_> = (0..rows[0].len()).map(|index| kind(&rows, index)).collect();
    let row = |cells: Vec<Value>| Row::new(cells.into_iter().zip(&kinds).map(value).collect());
    let rows = rows.into_iter().map(row).collect();
    let columns = kinds.into_iter().map(|kind| ColumnDefinition::new("", kind)).collect();
    let result = build_query_result(&QueryResponse::new(columns, rows));
    packet(result.get(PACKET_HEADER_SIZE..).unwrap_or_default())
}

/// Returns a column's type: that of its first text or binary value, or else `bigint`.
fn kind(rows: &[Vec<Value>], index: usize) -> SqlDataType {
    let kind = |row: &Vec<Value>| match row[index] {
        Value::Integer(_) | Value::Null => None,
        Value::Text(_) => Some(SqlDataType::NVarChar),
        Value::Bytes(_) => Some(SqlDataType::VarBinaryMax),
    };
    rows.iter().find_map(kind).unwrap_or(SqlDataType::BigInt)
}

/// Converts a cell to the protocol's value for a column of this type.
fn value((cell, kind): (Value, &SqlDataType)) -> ColumnValue {
    match cell {
        Value::Integer(number) => ColumnValue::BigInt(number),
        // A null has the same form in every (max) type.
        Value::Null if matches!(kind, SqlDataType::VarBinaryMax) => ColumnValue::NVarCharMaxNull,
        Value::Null => ColumnValue::Null,
        Value::Text(text) => ColumnValue::NVarChar(text),
        Value::Bytes(bytes) => {
            ColumnValue::VarBinaryMax(if bytes.is_empty() { Vec::new() } else { vec![bytes] })
        }
    }
}

fn error(number: u32) -> Vec<u8> {
    error_with_text(number, "The stand-in's own text.")
}

fn error_with_text(number: u32, text: &str) -> Vec<u8> {
    // Severity 16 is an ordinary error, which leaves the connection open.
    let error = TerminalError::new(number, 16, text);
    build_query_result(&QueryResponse::error_only(error)).to_vec()
}

/// Splits a response's bytes into as many packets as needed. TDS calls a response's parts tokens.
fn packet(tokens: &[u8]) -> Vec<u8> {
    let mut packets = Vec::new();
    let parts = tokens.chunks(MAX_PACKET_SIZE - PACKET_HEADER_SIZE);
    let last = parts.len();
    for (part, number) in parts.zip(1..) {
        let length = u16::try_from(PACKET_HEADER_SIZE + part.len()).unwrap_or(u16::MAX);
        let mut header = PacketHeader::new(PacketType::TabularResult, length, 1);
        if number < last {
            header.status = PacketStatus::normal();
        }
        header.write(&mut packets);
        packets.extend_from_slice(part);
    }
    packets
}
