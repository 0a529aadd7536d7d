//! The lines with which a query engine connects to the catalog and reads a table.
//!
//! Words in capitals stand for the reader's own credentials. `compat/run tables` runs these lines.

use ailurus_wire::describe_tables::{DescribedCatalog, DescribedTable};

/// The release of Iceberg's libraries with which the lines for Spark are tested.
const SPARK_ICEBERG_VERSION: &str = "1.12.0";

/// A program that reads Iceberg tables.
#[derive(Clone, Copy, Debug)]
pub struct QueryEngine {
    /// The name in lower case.
    pub id: &'static str,
    /// The name as its makers write it.
    pub title: &'static str,
    lines: fn(&TableQuery) -> String,
}

impl QueryEngine {
    /// The engines for which there are lines.
    pub const ALL: [QueryEngine; 4] = [
        QueryEngine { id: "duckdb", title: "DuckDB", lines: TableQuery::duckdb },
        QueryEngine { id: "pyiceberg", title: "PyIceberg", lines: TableQuery::pyiceberg },
        QueryEngine { id: "clickhouse", title: "ClickHouse", lines: TableQuery::clickhouse },
        QueryEngine { id: "spark", title: "Spark", lines: TableQuery::spark },
    ];

    /// Returns the lines that show the first rows of a table.
    pub fn lines(self, query: &TableQuery) -> String {
        (self.lines)(query)
    }
}

/// The facts that a reader needs about a table. No value can end a quotation in any engine.
#[derive(Debug)]
pub struct TableQuery {
    url: String,
    warehouse: String,
    namespace: String,
    name: String,
    /// The placeholder for the bearer token, if the catalog requires a login.
    token: Option<&'static str>,
    /// The bucket, if the files are in S3.
    bucket: Option<String>,
    /// The URL of the bucket's server, unless it belongs to AWS.
    endpoint: Option<String>,
}

impl TableQuery {
    /// Collects the facts from a description.
    ///
    /// # Errors
    /// The reason why there are no lines for this table.
    pub fn new(catalog: &DescribedCatalog, table: &DescribedTable) -> Result<TableQuery, &'static str> {
        if catalog.url.is_empty() {
            return Err("this broker does not serve the catalog to readers; set iceberg.listener");
        } else if catalog.needs_signature {
            return Err("there are no lines for a catalog with SigV4; see your reader's manual on AWS Glue");
        }
        let quotable = |text: &str| match text.contains(|c: char| c.is_control() || "'\"`\\".contains(c)) {
            true => Err("a name or a URL of the catalog contains a quotation mark or a special character"),
            false => Ok(text.to_owned()),
        };
        let bucket = catalog.store_url.strip_prefix("s3://").and_then(|path| path.split('/').next());
        let endpoint = bucket.and(Some(&*catalog.store_endpoint)).filter(|endpoint| !endpoint.is_empty());
        Ok(TableQuery {
            url: quotable(&catalog.url)?,
            warehouse: quotable(&catalog.warehouse)?,
            namespace: quotable(&table.namespace)?,
            name: quotable(&table.name)?,
            token: catalog.needs_login.then_some(if catalog.is_built_in { "USER:PASSWORD" } else { "YOUR_TOKEN" }),
            bucket: bucket.map(quotable).transpose()?,
            endpoint: endpoint.map(quotable).transpose()?,
        })
    }

    fn duckdb(&self) -> String {
        let TableQuery { url, warehouse, namespace, name, .. } = self;
        let login = self.token.map_or("AUTHORIZATION_TYPE 'none'".to_owned(), |token| format!("TOKEN '{token}'"));
        let server = match self.endpoint.as_ref().and_then(|url| url.split_once("://")) {
            Some((scheme, host)) => format!("ENDPOINT '{host}', URL_STYLE 'path', USE_SSL {}", scheme == "https"),
            None => "REGION 'YOUR_REGION'".to_owned(),
        };
        let (secret, delegation) = match self.bucket {
            Some(_) => (
                format!("CREATE SECRET (TYPE s3, KEY_ID 'YOUR_KEY', SECRET 'YOUR_SECRET', {server});\n"),
                ", ACCESS_DELEGATION_MODE 'none'",
            ),
            None => Default::default(),
        };
        format!(
            "{secret}ATTACH '{warehouse}' AS lake (TYPE iceberg, ENDPOINT '{url}', {login}{delegation});\n\
             SELECT * FROM lake.\"{namespace}\".\"{name}\" LIMIT 10;"
        )
    }

    fn pyiceberg(&self) -> String {
        let properties: Vec<_> = self.properties().map(|(name, value)| format!("\"{name}\": \"{value}\"")).collect();
        format!(
            "from pyiceberg.catalog import load_catalog\n\
             lake = load_catalog(\"lake\", **{{{}}})\n\
             print(lake.load_table(\"{}.{}\").scan(limit=10).to_arrow().to_pylist())",
            properties.join(", "),
            self.namespace,
            self.name
        )
    }

    fn clickhouse(&self) -> String {
        let TableQuery { url, warehouse, namespace, name, .. } = self;
        // ClickHouse refuses an empty name.
        let warehouse = if warehouse.is_empty() { "lake" } else { warehouse };
        let keys = if self.bucket.is_some() { ", 'YOUR_KEY', 'YOUR_SECRET'" } else { "" };
        let mut settings = format!("catalog_type = 'rest', warehouse = '{warehouse}', vended_credentials = false");
        settings.extend(self.token.map(|token| format!(", auth_header = 'Authorization: Bearer {token}'")));
        let server = self.endpoint.as_ref().zip(self.bucket.as_ref());
        settings.extend(server.map(|(endpoint, bucket)| format!(", storage_endpoint = '{endpoint}/{bucket}'")));
        format!(
            "SET allow_database_iceberg = 1;\n\
             CREATE DATABASE lake ENGINE = DataLakeCatalog('{url}/v1'{keys})\n  SETTINGS {settings};\n\
             SELECT * FROM lake.\"{namespace}.{name}\" LIMIT 10;"
        )
    }

    fn spark(&self) -> String {
        let package = |name| format!("org.apache.iceberg:iceberg-{name}:{SPARK_ICEBERG_VERSION}");
        let for_store = self.bucket.as_ref().map(|_| format!(",{}", package("aws-bundle"))).unwrap_or_default();
        let mut lines = vec![
            format!("spark-sql --packages {}{for_store}", package("spark-runtime-4.1_2.13")),
            "--conf 'spark.sql.catalog.lake=org.apache.iceberg.spark.SparkCatalog'".to_owned(),
        ];
        let properties = self.properties().chain(self.endpoint.as_ref().map(|_| ("s3.path-style-access", "true")));
        lines.extend(properties.map(|(name, value)| format!("--conf 'spark.sql.catalog.lake.{name}={value}'")));
        lines.push(format!(
            "-e 'SELECT * FROM lake.`{}`.`{}` LIMIT 10'",
            self.namespace.replace('.', "`.`"),
            self.name
        ));
        lines.join(" \\\n  ")
    }

    /// Returns the properties of the catalog, which all of Iceberg's own libraries name alike.
    fn properties(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = [
            ("type", "rest"),
            ("uri", self.url.as_str()),
            ("warehouse", self.warehouse.as_str()),
            ("token", self.token.unwrap_or_default()),
            ("s3.endpoint", self.endpoint.as_deref().unwrap_or_default()),
        ];
        all.into_iter().filter(|(_, value)| !value.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_engine_gets_all_facts_and_none_that_could_end_a_quotation() {
        let mut catalog = DescribedCatalog {
            url: "https://catalog:1".into(),
            warehouse: "depot".into(),
            needs_login: true,
            store_url: "s3://bucket/prefix".into(),
            store_endpoint: "http://store:2".into(),
            ..Default::default()
        };
        let table = DescribedTable { namespace: "events".into(), name: "a-b".into(), ..Default::default() };
        for lines in QueryEngine::ALL.map(|engine| engine.lines(&TableQuery::new(&catalog, &table).unwrap())) {
            let facts = ["https://catalog:1", "depot", "YOUR_TOKEN", "store:2", "events", "a-b"];
            assert!(facts.iter().all(|fact| lines.contains(fact)), "{lines}");
        }
        for url in ["", "a'", "a\"", "a`", "a\\", "a\n"] {
            catalog.url = url.into();
            assert!(TableQuery::new(&catalog, &table).is_err(), "{url}");
        }
    }
}
