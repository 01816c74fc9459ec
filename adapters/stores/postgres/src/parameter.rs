use std::error::Error;

use tenure_dialects::sql::{Cell, Value};
use tokio_postgres::{
    Column, Row,
    types::{FromSql, IsNull, ToSql, Type, private::BytesMut, to_sql_checked},
};

/// A statement's parameter, adapted to the client library.
#[derive(Debug)]
pub(crate) struct Parameter<'a>(pub(crate) Value<'a>);

impl Parameter<'_> {
    pub(crate) fn type_of(&self) -> Type {
        match self.0 {
            Value::Integer(_) => Type::INT8,
            Value::Bytes(_) => Type::BYTEA,
            Value::Text(_) | _ => Type::TEXT,
        }
    }
}

impl ToSql for Parameter<'_> {
    fn to_sql(
        &self,
        ty: &Type,
        out: &mut BytesMut,
    ) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        match self.0 {
            Value::Integer(number) => number.to_sql(ty, out),
            Value::Bytes(bytes) => bytes.to_sql(ty, out),
            Value::Text(text) => text.to_sql(ty, out),
            _ => Ok(IsNull::Yes),
        }
    }

    fn accepts(ty: &Type) -> bool {
        [Type::INT8, Type::BYTEA, Type::TEXT].contains(ty)
    }

    to_sql_checked!();
}

/// Returns the cells of a row. A type that none of Tenure's statements returns is read as null.
pub(crate) fn cells(row: &Row) -> Vec<Cell<'_>> {
    fn get<'a, T: FromSql<'a>>(row: &'a Row, index: usize) -> Option<T> {
        row.try_get(index).ok().flatten()
    }
    let cell = |(index, column): (usize, &Column)| match *column.type_() {
        Type::INT8 => get(row, index).map(Cell::Integer),
        Type::INT4 => get(row, index).map(|number: i32| Cell::Integer(number.into())),
        Type::BOOL => get(row, index).map(|truth: bool| Cell::Integer(truth.into())),
        Type::TEXT => get(row, index).map(|text: &str| Cell::Text(text.as_bytes())),
        Type::BYTEA => get(row, index).map(Cell::Text),
        _ => None,
    };
    let columns = row.columns().iter().enumerate();
    columns.map(|column| cell(column).unwrap_or(Cell::Null)).collect()
}
