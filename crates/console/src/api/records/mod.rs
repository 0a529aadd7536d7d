//! The records of a topic: searching, reading, producing and replaying them.
//!
//! A search keeps no state in the broker. Each request scans for a bounded time, and returns its
//! matches with a cursor from which the next request continues, on any broker.
//!
//! Modules, in reading order:
//! - `shown`: a record as JSON.
//! - `fetched`: the records in the bytes of a fetch, decoded in bounded memory.
//! - `source`: offsets and fetches from the leaders of a topic.
//! - `decoding`: keys and values as JSON, by their schemas or formats.
//! - `matcher`: applies the filter. Slow filters and decoding run on a thread of the `pool`.
//! - `cursor`: where a search continues.
//! - `scan`: the search of one partition, forwards or backwards.
//! - `query`: the request and the response of a search.
//! - `search`: merges the scans of all partitions.
//! - `write`: producing and replaying.

mod cursor;
mod decoding;
mod fetched;
mod matcher;
mod pool;
mod query;
mod scan;
mod search;
mod shown;
mod source;
mod write;

use ailurus_client::Isolation;
use ailurus_registry_client::Registry;
use ailurus_rt as rt;

use self::query::{RecordReading, RecordSearch, RecordSearchPage};
use self::shown::{ShownExtent, ShownRecord};
use self::source::{ReaderQueue, TopicReader};
use self::write::{NewRecord, RecordPlace, Replay, Replayed};
use crate::http::{ApiCaller, ApiError, ApiRoute, Json, JsonBody, Path, Query, route_table};
use crate::shard::WorkContext;

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        POST "/topics/{name}/records/search" => find,
        GET "/topics/{name}/records/{partition}/{offset}" => read,
        POST "/topics/{name}/records" => produce,
        POST "/topics/{name}/records/replay" => replay,
    }
}

/// Searches the records of a topic.
///
/// One request scans for about half a second. To continue, send it again with the returned cursor.
#[cfg_attr(test, utoipa::path(post, path = "/topics/{name}/records/search", tag = "records",
    operation_id = "search_records", params(("name" = String, Path)), request_body = RecordSearch,
    responses((status = 200, description = "The next matches.", body = RecordSearchPage))))]
async fn find(
    caller: ApiCaller,
    Path(name): Path<String>,
    JsonBody(request): JsonBody<RecordSearch>,
) -> Result<Json<RecordSearchPage>, ApiError> {
    let query = request.check().map_err(ApiError::invalid)?;
    let caller = if query.wait.is_some() { caller.waiting() } else { caller };
    caller.run(async move |context: WorkContext| search::run(&context, &name, &query).await).await.map(Json)
}

/// Returns one whole record, also if its transaction is open or was aborted.
#[cfg_attr(test, utoipa::path(get, path = "/topics/{name}/records/{partition}/{offset}", tag = "records",
    operation_id = "read_record",
    params(("name" = String, Path), ("partition" = i32, Path, minimum = 0), ("offset" = i64, Path, minimum = 0),
        RecordReading),
    responses((status = 200, description = "The record.", body = ShownRecord))))]
async fn read(
    caller: ApiCaller,
    Path((name, partition, offset)): Path<(String, i32, i64)>,
    Query(reading): Query<RecordReading>,
) -> Result<Json<ShownRecord>, ApiError> {
    let formats = reading.formats().map_err(ApiError::invalid)?;
    let work = async move |context: WorkContext| {
        let _turn = context.shard.part::<ReaderQueue>().turn().await;
        let source = TopicReader::open(&context.client, &name, Isolation::ReadUncommitted).await?;
        let mut records = source.records_at(&[(partition, offset)]).await?;
        let record = records.remove(&(partition, offset)).expect("all wanted records are returned");
        Ok(match formats {
            Some(formats) => {
                let schemas = decoding::TopicSchemas::open(&context.client, &name, formats).await?;
                decoding::whole(&schemas, partition, record).await?
            }
            None => rt::run_blocking(move || ShownRecord::new(partition, &record, ShownExtent::Whole)).await,
        })
    };
    caller.run(work).await.map(Json)
}

/// Writes one record.
#[cfg_attr(test, utoipa::path(post, path = "/topics/{name}/records", tag = "records", operation_id = "produce_record",
    params(("name" = String, Path)), request_body = NewRecord,
    responses((status = 200, description = "Where the record was stored.", body = RecordPlace))))]
async fn produce(
    caller: ApiCaller,
    Path(name): Path<String>,
    JsonBody(mut record): JsonBody<NewRecord>,
) -> Result<Json<RecordPlace>, ApiError> {
    let schemas = [record.key_schema.take(), record.value_schema.take()];
    let mut draft = record.decode().map_err(ApiError::invalid)?;
    let work = async move |context: WorkContext| {
        draft.encode(&Registry::of(context.client.clone()), schemas).await?;
        write::produce(&context.client, &name, draft).await
    };
    caller.run(work).await.map(Json)
}

/// Writes copies of records to the same or another topic.
///
/// Keys, values and headers are copied byte for byte. Nothing is written unless all records exist.
#[cfg_attr(test, utoipa::path(post, path = "/topics/{name}/records/replay", tag = "records",
    operation_id = "replay_records", params(("name" = String, Path)), request_body = Replay,
    responses((status = 200, description = "Where the copies were stored.", body = Replayed))))]
async fn replay(
    caller: ApiCaller,
    Path(name): Path<String>,
    JsonBody(request): JsonBody<Replay>,
) -> Result<Json<Replayed>, ApiError> {
    request.check().map_err(ApiError::invalid)?;
    let work = async move |context: WorkContext| {
        let _turn = context.shard.part::<ReaderQueue>().turn().await;
        write::replay(&context.client, &name, &request).await
    };
    caller.run(work).await.map(Json)
}
