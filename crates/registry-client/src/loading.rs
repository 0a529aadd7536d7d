//! Loads schemas with everything that they refer to, and parses them.

use ailurus_rt::{self as rt, BorrowingFuture};
use ailurus_schema::{ReferencedText, Schema, SchemaKey, limits};

use crate::documents::{SchemaReference, SchemaSource, context_of, qualified};
use crate::failure::RegistryFailure;
use crate::registry::RegistryClient;

/// A schema whose references are being loaded.
struct OpenReferrer {
    /// The reference that has led to it, with the full name of its subject.
    reference: SchemaReference,
    source: SchemaSource,
    /// The number of its references that have been followed.
    followed: usize,
}

impl RegistryClient {
    /// Returns the schema with this id in the default context, or with this GUID.
    pub async fn schema(&self, key: SchemaKey) -> Result<Schema, RegistryFailure> {
        self.schema_in("", key).await
    }

    /// Like [`RegistryClient::schema`], in a context such as `:.test:`.
    pub fn schema_in<'a>(
        &'a self,
        context: &'a str,
        key: SchemaKey,
    ) -> BorrowingFuture<'a, Result<Schema, RegistryFailure>> {
        Box::pin(self.load(context, key, None))
    }

    /// Returns the id and the schema of a subject's version, or with `None` of its latest one.
    pub async fn version(&self, subject: &str, version: Option<i32>) -> Result<(i32, Schema), RegistryFailure> {
        let stored = self.stored(subject, version).await?;
        Ok((stored.id, Box::pin(self.load(context_of(subject), SchemaKey::Id(stored.id), Some(stored.source))).await?))
    }

    /// Parses a schema of a subject in `context`, which need not be registered.
    pub async fn parse(&self, context: &str, source: &SchemaSource) -> Result<Schema, RegistryFailure> {
        Ok(self.parse_with_size(context, source.clone()).await?.0)
    }

    async fn load(
        &self,
        context: &str,
        key: SchemaKey,
        known: Option<SchemaSource>,
    ) -> Result<Schema, RegistryFailure> {
        let place = (context.to_owned(), key);
        let cached = self.parsed.borrow().get(&place, rt::now());
        // A schema that was just seen exists, whatever an earlier answer has said.
        if let Some(outcome) = cached.filter(|outcome| outcome.is_ok() || known.is_none()) {
            return outcome;
        }
        let loaded = async {
            let source = if let Some(source) = known { source } else { self.source(context, key).await? };
            self.parse_with_size(context, source).await
        };
        let (outcome, text_bytes) = match loaded.await {
            Ok((schema, text_bytes)) => (Ok(schema), text_bytes),
            Err(failure) if failure.is_of_one_schema() => (Err(failure), 0),
            Err(failure) => return Err(failure),
        };
        self.parsed.borrow_mut().insert(place, outcome.clone(), text_bytes, rt::now());
        outcome
    }

    fn parse_with_size<'a>(
        &'a self,
        context: &'a str,
        source: SchemaSource,
    ) -> BorrowingFuture<'a, Result<(Schema, usize), RegistryFailure>> {
        Box::pin(async move {
            let referenced = self.referenced_texts(context, &source).await?;
            let text_bytes = source.text.len() + referenced.iter().map(|it| it.text.len()).sum::<usize>();
            let parsed = rt::run_blocking(move || Schema::parse(source.format, &source.text, &referenced)).await;
            Ok((parsed.map_err(|error| RegistryFailure::Unusable(error.to_string()))?, text_bytes))
        })
    }

    /// Returns all schemas that `source` needs, each after those that it needs itself. Of several
    /// references with one name, the first counts.
    async fn referenced_texts(
        &self,
        context: &str,
        source: &SchemaSource,
    ) -> Result<Vec<ReferencedText>, RegistryFailure> {
        let root = SchemaReference { name: String::new(), subject: context.to_owned(), version: 0 };
        let mut open = vec![OpenReferrer { reference: root, source: source.clone(), followed: 0 }];
        let (mut done, mut text_bytes) = (Vec::<ReferencedText>::new(), 0);
        while let Some(mut referrer) = open.pop() {
            let Some(mut next) = referrer.source.references.get(referrer.followed).cloned() else {
                let finished = ReferencedText { name: referrer.reference.name, text: referrer.source.text };
                done.extend((!open.is_empty()).then_some(finished));
                continue;
            };
            referrer.followed += 1;
            next.subject = qualified(context_of(&referrer.reference.subject), &next.subject);
            open.push(referrer);
            if done.iter().any(|it| it.name == next.name) {
                rt::yield_if_needed().await;
                continue;
            }
            check_next(&open, &next, done.len(), text_bytes).map_err(RegistryFailure::Unusable)?;
            let stored = self.stored(&next.subject, Some(next.version)).await;
            let source = stored.map_err(|failure| failure.about(&format!("the reference {}", next.name)))?.source;
            text_bytes += source.text.len();
            open.push(OpenReferrer { reference: next, source, followed: 0 });
        }
        Ok(done)
    }
}

/// Refuses to follow a reference that closes a circle, or that exceeds a limit.
fn check_next(open: &[OpenReferrer], next: &SchemaReference, done: usize, text_bytes: usize) -> Result<(), String> {
    let SchemaReference { subject, version, .. } = next;
    if open.iter().any(|it| it.reference.subject == *subject && it.reference.version == *version) {
        Err(format!("version {version} of subject {subject} refers to itself"))
    } else if done + open.len() > limits::REFERENCES_MAX {
        Err(format!("the schema needs more than {} other schemas", limits::REFERENCES_MAX))
    } else if text_bytes > limits::TOTAL_BYTES_MAX {
        Err(format!("the schemas that it refers to have more than {} bytes", limits::TOTAL_BYTES_MAX))
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use ailurus_client::RegistryResponse;
    use bytes::Bytes;
    use serde_json::json;

    use super::*;
    use crate::RegistryTransport;

    /// A registry in which each version refers to the one that a function of its number gives.
    struct Chain(fn(i32) -> i32);

    impl RegistryTransport for Chain {
        fn call<'a>(
            &'a self,
            _: &'static str,
            target: &'a str,
            _: Bytes,
        ) -> BorrowingFuture<'a, Result<RegistryResponse, RegistryFailure>> {
            let version: i32 = target.trim_matches(|c: char| !c.is_ascii_digit()).parse().unwrap();
            let next = json!({ "name": format!("n{version}"), "subject": "s", "version": self.0(version) });
            let body = json!({ "id": version, "version": version, "schema": "\"int\"", "references": [next] });
            Box::pin(async move { Ok(RegistryResponse { status: 200, body: body.to_string().into() }) })
        }
    }

    #[test]
    fn cyclic_and_endless_references_end_with_an_error() {
        let test = async || {
            for (chain, part) in [(Chain(|n| n % 3 + 1), "refers to itself"), (Chain(|n| n + 1), "needs more than")] {
                let failure = RegistryClient::over(Rc::new(chain)).schema(SchemaKey::Id(1)).await.err().unwrap();
                assert!(failure.to_string().contains(part) && failure.code() == 42201, "{failure}");
            }
        };
        rt::sim::Sim::new(1, rt::sim::SimConfig::default()).run(test).finished();
    }
}
