//! Authenticates and sends the requests to an external catalog.

use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Semaphore;
use ailurus_client::{BearerSupply, aws_keys};
use ailurus_rt as rt;
use ailurus_security::login::{AwsHttpRequest, AwsIdentity, AwsKeys, BearerSource, IssuerClient};
use ailurus_security::tls::{Pem, certificates};
use ailurus_settings::BrokerConfig;
use bytes::Bytes;

use super::effects::{CatalogEffects, CatalogRequest, CatalogResponse};
use crate::error::TableError;

/// Time limit of a request, including the wait for its credentials.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(30);
/// The age at which keys for AWS are obtained again. New ones appear five minutes before an expiry.
const KEYS_AGE_MAX: Duration = Duration::from_secs(180);

/// The certificates of authorities in DER, or `None` for those of the machine.
type Authorities = Option<Vec<Vec<u8>>>;

/// The credentials that all requests of a shard share.
pub(super) struct CatalogSession {
    /// The URL up to and including `/v1`.
    base: String,
    pub(super) settings: Rc<BrokerConfig>,
    effects: CatalogEffects,
    /// The supply of tokens, with the authorities that it trusts.
    tokens: RefCell<Option<(Rc<BearerSupply>, Authorities)>>,
    keys: RefCell<Option<(AwsKeys, rt::Instant)>>,
    /// Held while keys are obtained.
    keys_turn: Rc<Semaphore>,
}

impl CatalogSession {
    pub(super) fn new(url: &str, settings: Rc<BrokerConfig>, effects: CatalogEffects) -> Self {
        let (base, (tokens, keys)) = (format!("{}/v1", url.trim_end_matches('/')), Default::default());
        CatalogSession { base, settings, effects, tokens, keys, keys_turn: Semaphore::new(1) }
    }

    /// Sends a request for `target`, which follows `/v1/`. Returns a response of any status.
    pub(super) async fn send(
        &self,
        method: &'static str,
        target: &str,
        body: Bytes,
    ) -> Result<CatalogResponse, TableError> {
        let exchange = Box::pin(async {
            let (url, authorities) = (format!("{}/{target}", self.base), self.authorities().await?);
            let request = CatalogRequest { method, url, headers: Vec::new(), body, authorities };
            (self.effects.transport)(CatalogRequest { headers: self.credentials(&request).await?, ..request }).await
        });
        let late = |_| Err(format!("no answer within {} s", REQUEST_TIME_MAX.as_secs()));
        let response = rt::timeout(REQUEST_TIME_MAX, exchange).await.unwrap_or_else(late);
        let response = response.map_err(|why| TableError::Unavailable(format!("cannot reach the catalog: {why}")))?;
        if matches!(response.status, 401 | 403 | 419) {
            self.keys.take();
            self.tokens.borrow().iter().for_each(|(supply, _)| supply.on_refused());
        }
        Ok(response)
    }

    /// Reads the file of authorities, which may be replaced while the broker runs.
    async fn authorities(&self) -> Result<Authorities, String> {
        let Some(path) = &self.settings.iceberg_catalog_ssl_ca_location else { return Ok(None) };
        let bytes = rt::fs::read(Path::new(path)).await.map_err(|error| format!("cannot read {path}: {error}"))?;
        let found = certificates(&Pem::new(path, bytes)).map_err(|error| error.to_string())?;
        Ok(Some(found.iter().map(|certificate| certificate.to_vec()).collect()))
    }

    async fn credentials(&self, request: &CatalogRequest) -> Result<Vec<(&'static str, String)>, String> {
        let (settings, CatalogRequest { method, url, body, authorities, .. }) = (&self.settings, request);
        if let Some(region) = &settings.iceberg_catalog_sigv4_region {
            let signed = AwsHttpRequest { service: &settings.iceberg_catalog_sigv4_service, region, method, url, body };
            return Ok(self.keys(region).await?.signing_headers(&signed, rt::unix_ms()));
        }
        let bearer = |token: &str| vec![("authorization", format!("Bearer {token}"))];
        match self.token_supply(authorities) {
            // The supply has no list of hosts, so the address does not matter.
            Some(supply) => Ok(bearer(supply.token_for("", 0).await?.expose())),
            None => Ok(settings.iceberg_catalog_token.as_ref().map(|token| bearer(token.expose())).unwrap_or_default()),
        }
    }

    fn token_supply(&self, authorities: &Authorities) -> Option<Rc<BearerSupply>> {
        let settings = &self.settings;
        let id = settings.iceberg_catalog_oauth_client_id.as_ref()?;
        let secret = settings.iceberg_catalog_oauth_client_secret.as_ref()?;
        let mut known = self.tokens.borrow_mut();
        known.take_if(|(_, trusted)| trusted != authorities);
        let (supply, _) = known.get_or_insert_with(|| {
            let url =
                settings.iceberg_catalog_oauth_url.clone().unwrap_or_else(|| format!("{}/oauth/tokens", self.base));
            let trusted = authorities.clone().map(|all| all.into_iter().map(Into::into).collect());
            let client =
                IssuerClient::new(url, id, secret.expose(), settings.iceberg_catalog_oauth_scope.clone(), trusted);
            (BearerSupply::new(BearerSource::Issuer(client), None, self.effects.bearer), authorities.clone())
        });
        Some(supply.clone())
    }

    async fn keys(&self, region: &str) -> Result<AwsKeys, String> {
        let _turn = self.keys_turn.acquire(1).await;
        if let Some((keys, _)) = self.keys.borrow().as_ref().filter(|(_, since)| since.elapsed() < KEYS_AGE_MAX) {
            return Ok(keys.clone());
        }
        let machine = AwsIdentity { region: None, sts_region: None, keys: None, profile: None, role: None };
        let keys = aws_keys(&machine, region, &self.effects.bearer).await?;
        self.keys.replace(Some((keys.clone(), rt::now())));
        Ok(keys)
    }
}
