//! Resolves the names of a file among its imports, which are references or built-in files.
//!
//! Public imports are expanded here, and prost-reflect sees only plain ones. It misses indirect
//! public imports, and follows the others once for each path.
//!
//! A file is first given to the library as it is. If that fails, the library gets an `adaptation`.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost::{Message, encoding};
use prost_reflect::prost_types::{FileDescriptorProto, SourceCodeInfo};
use prost_reflect::{DescriptorError, DescriptorPool, DynamicMessage, FileDescriptor};

use super::adaptation::{self, KeptOptions};
use super::builtin::{self, CONFLUENT_META_FILE, DESCRIPTOR_FILE};
use super::guard::DescriptorGuard;
use super::source::{self, EDITION_FIELD, ProtoSource, SourceForm};
use super::syntax::ProtoSyntax;
use super::wire;
use crate::budget::InputBudget;
use crate::error::{Checked, InputFault, excerpt, refuse};
use crate::format::ReferencedText;
use crate::limits::DECLARATIONS_MAX;

/// The name of the schema's own file in its pool. It is not a valid import.
const OWN_NAME: &str = "/schema";

/// The name of the file in its serialized form, as in Confluent's registry.
const SERIALIZED_NAME: &str = "default";

/// The fields of a descriptor with the file's name and its plain, public, weak and option imports.
const HEADER_FIELDS: [u32; 5] = [1, 3, 10, 11, OPTION_IMPORTS_FIELD];
const OPTION_IMPORTS_FIELD: u32 = 15;
const SYNTAX_FIELD: u32 = 12;

/// The number of the options in `confluent/meta.proto`.
const CONFLUENT_OPTION: i32 = 1088;

/// The bytes as which an expanded import counts in addition to its path.
const IMPORT_BYTES: usize = 64;

/// A file whose names are resolved.
pub(super) struct LinkedFile {
    /// The file by which data is read and compared.
    pub(super) file: FileDescriptor,
    /// The file with as many of its options as could be resolved, as proto2. It is `None` unless
    /// `file` is an adaptation.
    described: Option<FileDescriptor>,
    /// A descriptor with only the imports that exist, as the file declares them.
    pub(super) imports: FileDescriptorProto,
    pub(super) syntax: ProtoSyntax,
    /// The text without its comments, unless the file was given as a descriptor.
    pub(super) text: Option<String>,
}

impl LinkedFile {
    /// Returns whether the descriptor has all that the file says.
    pub(super) fn is_exact(&self) -> bool {
        self.described.is_none()
    }

    /// Returns the file that is closest to what was given.
    pub(super) fn described(&self) -> &FileDescriptor {
        self.described.as_ref().unwrap_or(&self.file)
    }

    /// Returns the bytes of the file's descriptor.
    pub(super) fn encode(&self) -> Vec<u8> {
        let header = FileDescriptorProto { name: Some(SERIALIZED_NAME.to_owned()), ..self.imports.clone() };
        let mut encoded = with_header(&self.described().encode_to_vec(), &header);
        if !self.is_exact() {
            let (syntax, edition) = self.syntax.fields();
            syntax.into_iter().for_each(|it| encoding::string::encode(SYNTAX_FIELD, &it.to_owned(), &mut encoded));
            edition.into_iter().for_each(|it| encoding::uint64::encode(EDITION_FIELD, &it, &mut encoded));
        }
        encoded
    }
}

/// Reads `text` and the files that it imports, directly or indirectly.
pub(super) fn link(text: &str, references: &[ReferencedText]) -> Checked<LinkedFile> {
    let mut linker = ProtoLinker::new(references);
    let mut own = linker.read(text)?;
    linker.add_imports(&own.descriptor.dependency)?;
    let file = linker.prepare(OWN_NAME, &mut own)?;
    let described = if file.add_exactly(&mut linker.pool) { None } else { Some(file.add_adapted(&mut linker.pool)?) };
    Ok(LinkedFile {
        file: linker.pool.get_file_by_name(OWN_NAME).expect("the file has been added"),
        described,
        imports: imports_of(&own.descriptor),
        syntax: own.syntax,
        text: if let SourceForm::Text(text) = own.form { Some(text) } else { None },
    })
}

struct ProtoLinker<'a> {
    references: BTreeMap<&'a str, &'a str>,
    pool: DescriptorPool,
    /// For each file of the pool, the files that it makes visible through public imports.
    exports: BTreeMap<String, BTreeSet<String>>,
    declarations: InputBudget,
    guard: DescriptorGuard,
}

impl<'a> ProtoLinker<'a> {
    fn new(references: &'a [ReferencedText]) -> Self {
        Self {
            references: references.iter().map(|it| (it.name.as_str(), it.text.as_str())).collect(),
            pool: DescriptorPool::new(),
            exports: BTreeMap::new(),
            declarations: InputBudget::new(DECLARATIONS_MAX, "declarations"),
            guard: DescriptorGuard::new(),
        }
    }

    fn read(&mut self, text: &str) -> Checked<ProtoSource> {
        let source = source::read(text, &mut self.declarations)?;
        self.guard.file(&source.descriptor)?;
        Ok(source)
    }

    /// Returns `None` if there is no such file.
    fn open(&mut self, path: &str) -> Checked<Option<ProtoSource>> {
        if let Some(text) = self.references.get(path).filter(|_| path != DESCRIPTOR_FILE && path != OWN_NAME) {
            return self.read(text).map(Some).map_err(|fault| fault.in_reference(path));
        }
        match builtin::descriptor(path) {
            Some(descriptor) => Ok(Some(ProtoSource::built_in(descriptor))),
            None => builtin::text(path).map(|text| self.read(&text)).transpose(),
        }
    }

    /// Adds the files with these paths to the pool, each one after its imports.
    fn add_imports(&mut self, paths: &[String]) -> Checked<()> {
        // A path is on the stack twice: to open its file, and below its imports to add the file.
        let mut stack: Vec<(String, bool)> = paths.iter().map(|path| (path.clone(), false)).collect();
        let mut opened = BTreeMap::new();
        while let Some((path, is_ready)) = stack.pop() {
            if let Some(source) = opened.remove(&path) {
                if !is_ready {
                    refuse!("`{}` imports itself, directly or indirectly", excerpt(&path));
                }
                self.add_import(&path, source).map_err(|fault| fault.in_reference(&path))?;
            } else if !self.exports.contains_key(&path)
                && let Some(source) = self.open(&path)?
            {
                stack.push((path.clone(), true));
                stack.extend(source.descriptor.dependency.iter().map(|path| (path.clone(), false)));
                opened.insert(path, source);
            }
        }
        Ok(())
    }

    fn add_import(&mut self, path: &str, mut source: ProtoSource) -> Checked<()> {
        let file = self.prepare(path, &mut source)?;
        if file.add_exactly(&mut self.pool) { Ok(()) } else { file.add_lowered(&mut self.pool) }
    }

    /// Prepares a file whose imports are in the pool, as far as they exist. Afterwards `source` has
    /// the imports that it really gets.
    fn prepare<'s>(&mut self, path: &str, source: &'s mut ProtoSource) -> Checked<PreparedFile<'s>> {
        let declared = source.descriptor.dependency.clone();
        // These files come with `protoc`, and declare options for the code of one language.
        let has_features = |path: &str| path.starts_with("google/protobuf/") && path.ends_with("_features.proto");
        let missing = declared.iter().find(|import| !self.exports.contains_key(*import) && !has_features(import));
        let missing = missing.map(|it| format!("the import `{}` is neither a reference nor built in", excerpt(it)));
        // Confluent's registry ignores a missing import. That is of use only if it declares
        // options.
        if let Some(missing) = missing.as_ref().filter(|_| !source.has_custom_options) {
            refuse!("{missing}");
        }
        self.keep_existing_imports(&mut source.descriptor)?;
        let mut visible = self.expand_imports(path, &source.descriptor)?;
        if source.has_confluent_options
            && !visible.contains(CONFLUENT_META_FILE)
            && self.offer_confluent_options(path)?
        {
            visible.insert(CONFLUENT_META_FILE.to_owned());
            source.descriptor.dependency.push(CONFLUENT_META_FILE.to_owned());
        }
        // The library would search all positions for each option and for each error.
        let positions = source.descriptor.source_code_info.take().unwrap_or_default();
        let (name, dependency) = (Some(path.to_owned()), visible.into_iter().collect());
        let header = FileDescriptorProto { name, dependency, ..FileDescriptorProto::default() };
        Ok(PreparedFile {
            has_declared_imports: source.descriptor.dependency == declared,
            source,
            header,
            positions,
            missing,
        })
    }

    /// Adds Confluent's options to the pool, unless another file has their number. Returns whether
    /// the pool has them.
    fn offer_confluent_options(&mut self, path: &str) -> Checked<bool> {
        if path != CONFLUENT_META_FILE && !self.guard.has_option_number(CONFLUENT_OPTION) {
            self.add_imports(&[CONFLUENT_META_FILE.to_owned()])?;
        }
        Ok(self.pool.get_file_by_name(CONFLUENT_META_FILE).is_some())
    }

    /// Removes the imports that are missing or repeated.
    fn keep_existing_imports(&self, file: &mut FileDescriptorProto) -> Checked<()> {
        let is_import = |index: &i32| usize::try_from(*index).is_ok_and(|index| index < file.dependency.len());
        if !file.public_dependency.iter().chain(&file.weak_dependency).all(is_import) {
            refuse!("the index of a public or weak import is out of range");
        }
        let [public, weak] =
            [&mut file.public_dependency, &mut file.weak_dependency].map(|it| BTreeSet::from_iter(it.drain(..)));
        let mut seen = BTreeSet::new();
        for (index, import) in (0..).zip(std::mem::take(&mut file.dependency)) {
            if self.exports.contains_key(&import) && seen.insert(import.clone()) {
                let kept = file.dependency.len() as i32;
                file.public_dependency.extend(public.contains(&index).then_some(kept));
                file.weak_dependency.extend(weak.contains(&index).then_some(kept));
                file.dependency.push(import);
            }
        }
        Ok(())
    }

    /// Returns all files that `file` can see, and records those that it makes visible.
    fn expand_imports(&mut self, path: &str, file: &FileDescriptorProto) -> Checked<BTreeSet<String>> {
        let public: BTreeSet<&i32> = file.public_dependency.iter().collect();
        let (mut visible, mut exported) = (BTreeSet::new(), BTreeSet::new());
        for (index, import) in (0..).zip(&file.dependency) {
            for path in self.exports[import].iter().chain([import]) {
                self.guard.names.spend(IMPORT_BYTES + path.len())?;
                visible.insert(path.clone());
                exported.extend(public.contains(&index).then(|| path.clone()));
            }
        }
        self.exports.insert(path.to_owned(), exported);
        Ok(visible)
    }
}

/// A file that is ready to be added to a pool. A failed attempt leaves the pool as it was.
struct PreparedFile<'a> {
    source: &'a ProtoSource,
    /// The file's name in the pool, and all files that it can see.
    header: FileDescriptorProto,
    positions: SourceCodeInfo,
    has_declared_imports: bool,
    /// The message about an import that does not exist.
    missing: Option<String>,
}

impl PreparedFile<'_> {
    /// Adds the file as it is. Returns whether that was possible.
    fn add_exactly(&self, pool: &mut DescriptorPool) -> bool {
        self.has_declared_imports
            && !self.source.syntax.is_edition()
            && match &self.source.form {
                SourceForm::Encoded(encoded) => {
                    pool.decode_file_descriptor_proto(&with_header(encoded, &self.header)[..])
                }
                _ => pool.add_file_descriptor_proto(self.descriptor(KeptOptions::All)),
            }
            .is_ok()
    }

    /// Adds the adaptation for data, and returns the one that describes the file.
    fn add_adapted(&self, pool: &mut DescriptorPool) -> Checked<FileDescriptor> {
        let mut other = pool.clone();
        self.add_lowered(pool)?;
        let mut added = match &self.source.form {
            SourceForm::Encoded(encoded) => other.decode_file_descriptor_proto(&self.described_bytes(encoded)?[..]),
            _ => other.add_file_descriptor_proto(self.described(KeptOptions::All)),
        };
        for kept in [KeptOptions::Meaningful, KeptOptions::Structural] {
            added = added.or_else(|_| other.add_file_descriptor_proto(self.described(kept)));
        }
        added.map_err(|error| located(&error, &self.positions))?;
        Ok(other.get_file_by_name(self.header.name()).expect("the file has been added"))
    }

    fn add_lowered(&self, pool: &mut DescriptorPool) -> Checked<()> {
        let mut add = |kept| {
            let mut file = self.described(kept);
            adaptation::lower(&mut file, self.source.syntax);
            pool.add_file_descriptor_proto(file)
        };
        add(KeptOptions::Meaningful).or_else(|_| add(KeptOptions::Structural)).map_err(|error| {
            let fault = located(&error, &self.positions);
            self.missing.as_ref().map_or(fault.clone(), |missing| InputFault::new(format!("{fault}, and {missing}")))
        })
    }

    fn descriptor(&self, kept: KeptOptions) -> FileDescriptorProto {
        let FileDescriptorProto { name, dependency, public_dependency, weak_dependency, .. } = self.header.clone();
        let mut file = FileDescriptorProto {
            name,
            dependency,
            public_dependency,
            weak_dependency,
            ..self.source.descriptor.clone()
        };
        kept.in_file(&mut file);
        file
    }

    fn described(&self, kept: KeptOptions) -> FileDescriptorProto {
        let mut file = self.descriptor(kept);
        adaptation::describe(&mut file);
        file
    }

    fn described_bytes(&self, encoded: &[u8]) -> Checked<Vec<u8>> {
        let encoded = wire::without_fields(&with_header(encoded, &self.header), &[SYNTAX_FIELD, EDITION_FIELD])?;
        let kind = DescriptorPool::global().get_message_by_name("google.protobuf.FileDescriptorProto");
        let mut file = DynamicMessage::decode(kind.expect("the message is built in"), &encoded[..])
            .map_err(InputFault::reported)?;
        adaptation::describe_encoded(&mut file, "message_type", &self.source.descriptor.message_type);
        Ok(file.encode_to_vec())
    }
}

/// Returns `error` with the line and the column of its declaration, if the file is a text.
fn located(error: &DescriptorError, positions: &SourceCodeInfo) -> InputFault {
    let around = positions.location.iter().filter(|it| error.path().is_some_and(|path| path.starts_with(&it.path)));
    match around.max_by_key(|location| location.path.len()).map(|location| &location.span[..]) {
        Some([line, column, ..]) => {
            InputFault::reported(format_args!("{error} at line {} column {}", line + 1, column + 1))
        }
        _ => InputFault::reported(error),
    }
}

fn imports_of(file: &FileDescriptorProto) -> FileDescriptorProto {
    FileDescriptorProto {
        dependency: file.dependency.clone(),
        public_dependency: file.public_dependency.clone(),
        weak_dependency: file.weak_dependency.clone(),
        ..FileDescriptorProto::default()
    }
}

/// Returns an encoded descriptor with the name and the imports of `header`.
fn with_header(encoded: &[u8], header: &FileDescriptorProto) -> Vec<u8> {
    let rest = wire::without_fields(encoded, &HEADER_FIELDS).expect("the descriptor has been decoded before");
    [header.encode_to_vec(), rest].concat()
}
