//! The syntax of the AWS files, which is that of Python's `configparser`.
//!
//! Byte order marks, repeated sections and keys, and keys above the first section are accepted too.

use std::{collections::HashSet, path::Path};

use tenure_store::FileText;

/// A key in lower case, and its value.
#[derive(Clone)]
pub(crate) struct Setting {
    pub(crate) key: String,
    pub(crate) value: String,
    /// The file and line, or the variable. Errors show this, because the value may be a secret.
    pub(crate) origin: String,
}

#[derive(Clone, Default)]
pub(super) struct Section(pub(super) Vec<Setting>);

impl Section {
    /// Returns the last setting with this key, unless its value is empty.
    pub(super) fn get(&self, key: &str) -> Option<&Setting> {
        self.0.iter().rfind(|setting| setting.key == key).filter(|it| !it.value.is_empty())
    }

    /// Adds the keys of `other` that this section lacks.
    pub(super) fn inherit(&mut self, mut other: Self) {
        other.0.retain(|setting| self.0.iter().all(|own| own.key != setting.key));
        self.0.append(&mut other.0);
    }

    /// Returns the section in a form on which all INI parsers agree.
    pub(super) fn to_text(&self, header: &str) -> String {
        // The last space keeps a backslash from joining two lines.
        let line = |it: &Setting| format!("{} = {} \n", it.key, it.value.replace('\n', "\n "));
        format!("[{header}]\n{}", self.0.iter().map(line).collect::<String>())
    }

    /// Converts the keys to lower case. Of two spellings of a key, the lower-case one wins.
    fn lower_keys(&mut self) {
        let mut others: Vec<_> =
            self.0.extract_if(.., |it| it.key.contains(char::is_uppercase)).collect();
        for setting in &mut others {
            setting.key.make_ascii_lowercase();
        }
        self.inherit(Self(others));
    }
}

/// Returns the headers and their sections in order. Of two with the same header, the first counts.
pub(super) fn parse(path: &Path, contents: &[u8]) -> Result<Vec<(String, Section)>, String> {
    let text = FileText::decode(contents).text.replace("\r\n", "\n");
    let mut sections = split(path, &text)?;
    let mut seen = HashSet::new();
    sections.retain(|(header, _)| seen.insert(header.clone()));
    for (_, section) in &mut sections {
        section.lower_keys();
    }

    // Every section inherits the keys of `[DEFAULT]`.
    if let Some((_, common)) = sections.iter().find(|(header, _)| header == "DEFAULT").cloned() {
        for (_, section) in &mut sections {
            section.inherit(common.clone());
        }
    }
    Ok(sections)
}

/// Splits `text` into sections. A line that is indented more than the last key continues its value.
fn split(path: &Path, text: &str) -> Result<Vec<(String, Section)>, String> {
    let mut sections = Vec::<(String, Section)>::new();
    let mut preamble = Section::default();
    let mut key_indent = 0;
    for (line, number) in text.split(['\n', '\r']).zip(1..) {
        let origin = format!("{}, line {number}", path.display());
        // Each file that was joined into this one may start with a byte order mark.
        let line = line.trim_start_matches('\u{feff}');
        let indent = line.chars().take_while(|c| c.is_whitespace()).count();
        let line = line.trim();
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        if line.contains('\0') {
            return Err(format!("{origin}: the file is not in UTF-8"));
        }

        let Section(settings) = sections.last_mut().map_or(&mut preamble, |(_, section)| section);
        if indent > key_indent
            && let Some(continued) = settings.last_mut()
        {
            continued.value.extend(["\n", line]);
        } else if let Some(rest) = line.strip_prefix('[') {
            let (header, _) =
                rest.split_once(']').ok_or_else(|| format!("{origin}: the header lacks its ]"))?;
            sections.push((header.trim().into(), Section::default()));
        } else {
            let pair = line.split_once(['=', ':']).filter(|(key, _)| !key.is_empty());
            let Some((key, value)) = pair else {
                return Err(format!("{origin}: expected KEY = VALUE, [HEADER] or a comment"));
            };
            settings.push(Setting { key: key.trim().into(), value: value.trim().into(), origin });
            key_indent = indent;
        }
    }

    if sections.is_empty()
        && let Some(first) = preamble.0.first()
    {
        return Err(format!("{}: expected a header, such as [default]", first.origin));
    }
    Ok(sections)
}
