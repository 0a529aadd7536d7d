//! The reads for which the broker keeps nothing: by offset, and as server-sent events.
//!
//! Each step returns its positions as a cursor, and the next step of the request begins there.

use std::io::Write;
use std::time::Duration;

use ailurus_client::{Isolation, When};

use super::fetch::{ReadPositions, fetch, find_offsets};
use super::page::{PageOptions, page};
use super::render::{PageStyle, TopicCursor, parse_cursor, show_cursor};
use crate::error::RestError;
use crate::proxy::context::ProxyContext;
use crate::proxy::input::{UrlQuery, invalid_parameter};
use crate::proxy::request::{ProxyReply, ProxyRequest};

/// The number of records of a read without `max_records`.
const RECORDS_DEFAULT: usize = 100;
/// The number of partitions that one stream follows. The id of each event names all of them.
const FOLLOWED_PARTITIONS_MAX: usize = 256;
/// The longest time for which a stream sends nothing. Load balancers close silent connections.
const SILENCE_MAX: Duration = Duration::from_secs(15);

pub(in crate::proxy) async fn read(
    context: &ProxyContext,
    request: &ProxyRequest,
    topic: &str,
    partition: i32,
) -> Result<ProxyReply, RestError> {
    let query = UrlQuery(&request.query);
    let (options, isolation) = (PageOptions::parse(context, query, RECORDS_DEFAULT)?, query.isolation()?);
    let (wait, mut cursor) = (query.wait(Duration::ZERO)?, cursor_of(request)?.unwrap_or_default());
    context.check_partition(topic, partition).await?;
    let start = query.get("offset")?.unwrap_or_else(|| "earliest".to_owned());
    begin(context, &mut cursor, topic, &[partition], &start, isolation).await?;
    let batches = fetch(context, &positions(topic, &cursor), isolation).await?.partitions;
    let Some(end) = batches.first().map(|batches| batches.end) else {
        return Err(out_of_range(topic, partition, cursor[&partition]));
    };
    let mut grant = options.grant(context, &batches)?;
    let mut page = page(context, batches, options, PageStyle::Detailed, &mut grant).await?;
    cursor.extend(page.progress.values().map(|(_, next)| (partition, *next)));
    write!(page.text, r#","next_offset":{},"end_offset":{end}}}"#, cursor[&partition]).expect("a vector grows");
    let (wait, cursor) = (page.is_empty().then_some(wait), Some(show_cursor(&cursor)));
    Ok(ProxyReply { wait, cursor, ..ProxyReply::new(200, grant.cover(page.text)) })
}

/// Returns the next events of a topic. If there are none, the reply has only the current id.
pub(in crate::proxy) async fn follow(
    context: &ProxyContext,
    request: &ProxyRequest,
    topic: &str,
) -> Result<ProxyReply, RestError> {
    let query = UrlQuery(&request.query);
    let (options, isolation) = (PageOptions::parse(context, query, usize::MAX)?, query.isolation()?);
    let partitions = followed(context, query, topic).await?;
    let (mut cursor, start) = match cursor_of(request)? {
        // A partition that the cursor lacks is newer than the stream.
        Some(cursor) => (cursor, "earliest".to_owned()),
        None => (TopicCursor::new(), query.get("offset")?.unwrap_or_else(|| "latest".to_owned())),
    };
    if let Some(highest) = cursor.keys().next_back().filter(|highest| !partitions.contains(highest)) {
        context.check_partition(topic, *highest).await?;
    }
    check_count(cursor.len())?;
    begin(context, &mut cursor, topic, &partitions, &start, isolation).await?;
    let wanted = cursor.iter().filter(|(it, _)| partitions.contains(it)).map(|(it, offset)| (*it, *offset)).collect();
    let round = fetch(context, &positions(topic, &wanted), isolation).await?;
    if let Some((_, partition)) = round.out_of_range.first() {
        return Err(out_of_range(topic, *partition, cursor[partition]));
    }
    let mut grant = options.grant(context, &round.partitions)?;
    let page = page(context, round.partitions, options, PageStyle::Events(cursor.clone()), &mut grant).await?;
    cursor.extend(page.progress.iter().map(|((_, partition), (_, next))| (*partition, *next)));
    let (id, wait) = (show_cursor(&cursor), page.is_empty().then_some(SILENCE_MAX));
    let body = if page.is_empty() { format!("id: {id}\n\n").into() } else { grant.cover(page.text) };
    Ok(ProxyReply { wait, cursor: Some(id), ..ProxyReply::new(200, body) })
}

/// Returns the partitions that the query names, or else all of the topic.
async fn followed(context: &ProxyContext, query: UrlQuery<'_>, topic: &str) -> Result<Vec<i32>, RestError> {
    let parse = |text: String| text.parse().map_err(|_| invalid_parameter("partition", &text));
    let mut partitions = query.all("partition")?.into_iter().map(parse).collect::<Result<Vec<i32>, _>>()?;
    if partitions.is_empty() {
        partitions.extend(0..context.topic(topic, false).await?.partitions.len() as i32);
    } else {
        for bound in [partitions.iter().min(), partitions.iter().max()].into_iter().flatten() {
            context.check_partition(topic, *bound).await?;
        }
    }
    partitions.sort_unstable();
    partitions.dedup();
    check_count(partitions.len()).map(|()| partitions)
}

fn check_count(partitions: usize) -> Result<(), RestError> {
    let rule =
        format_args!("a stream follows at most {FOLLOWED_PARTITIONS_MAX} partitions; name some with `partition`");
    if partitions <= FOLLOWED_PARTITIONS_MAX { Ok(()) } else { Err(RestError::new(400, rule)) }
}

fn cursor_of(request: &ProxyRequest) -> Result<Option<TopicCursor>, RestError> {
    let parse = |text| parse_cursor(text).ok_or_else(|| invalid_parameter("Last-Event-ID", text));
    request.cursor.as_deref().map(parse).transpose()
}

/// Adds the `partitions` that `cursor` lacks. `start` is an offset, `earliest` or `latest`.
async fn begin(
    context: &ProxyContext,
    cursor: &mut TopicCursor,
    topic: &str,
    partitions: &[i32],
    start: &str,
    isolation: Isolation,
) -> Result<(), RestError> {
    let missing: Vec<_> =
        partitions.iter().filter(|it| !cursor.contains_key(it)).map(|it| (topic.to_owned(), *it)).collect();
    let found = match (start, start.parse::<i64>()) {
        _ if missing.is_empty() => return Ok(()),
        ("earliest", _) => find_offsets(context, &missing, When::Earliest, isolation).await?,
        ("latest", _) => find_offsets(context, &missing, When::Latest, isolation).await?,
        (_, Ok(offset @ 0..)) => missing.into_iter().map(|partition| (partition, offset)).collect(),
        _ => return Err(invalid_parameter("offset", start)),
    };
    cursor.extend(found.into_iter().map(|((_, partition), offset)| (partition, offset)));
    Ok(())
}

fn positions(topic: &str, cursor: &TopicCursor) -> ReadPositions {
    cursor.iter().map(|(partition, offset)| ((topic.to_owned(), *partition), *offset)).collect()
}

fn out_of_range(topic: &str, partition: i32, offset: i64) -> RestError {
    RestError::new(41601, format_args!("offset {offset} is outside of {topic} partition {partition}"))
}
