//! Decides which release files a list of targets stands for, and builds them.

use std::fs;

use anyhow::Result;

use super::{
    c_kit, c_libraries, checksums, command,
    compiler::Compiler,
    folders, nuget, packages,
    platform::{Platform, System, X86_64_GLIBC},
};
use crate::{c::wasm, setup};

/// One build, and the files that it makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Product {
    Command(Platform),
    Wheel(Platform),
    CLibraries(Platform),
    CWasm,
    CKit,
    Sdist,
    Crates,
    Npm,
    NuGet,
}

/// Runs `cargo xtask dist`.
pub(crate) fn write(targets: &[&str]) -> Result<()> {
    let products = products(targets)?;
    for platform in products.iter().filter_map(Product::platform) {
        platform.ensure_buildable()?;
        Compiler::find(platform)?;
    }
    setup::require(tools_for(&products))?;
    fs::create_dir_all(folders::build())?;
    fs::create_dir_all(folders::release())?;

    let built = products.into_iter().try_for_each(Product::build);
    // The checksums are updated even after a failure, because the files built before it have
    // changed.
    checksums::write(&folders::release())?;
    built?;

    println!("The release files are in {}:", folders::release().display());
    for name in checksums::files(&folders::release())? {
        let bytes = fs::metadata(folders::release().join(&name))?.len();
        println!("{:>9} kB  {name}", bytes.div_ceil(1000));
    }
    Ok(())
}

/// Returns the part of `cargo xtask setup` that installs what `products` need.
fn tools_for(products: &[Product]) -> &'static str {
    if products.contains(&Product::NuGet) {
        "dist-build"
    } else if products == [Product::CKit] {
        "c-kit"
    } else {
        "dist-tools"
    }
}

/// Returns what to build for the command line's `targets`. Without any, that is the files for
/// x86-64 Linux and those that are the same on every platform.
fn products(targets: &[&str]) -> Result<Vec<Product>> {
    if targets.is_empty() {
        let portable = [
            Product::CWasm,
            Product::CKit,
            Product::Sdist,
            Product::Crates,
            Product::Npm,
            Product::NuGet,
        ];
        return Ok(products_of(X86_64_GLIBC).into_iter().chain(portable).collect());
    }
    let mut products = Vec::new();
    for &target in targets {
        let wanted = match target {
            wasm::TARGET => vec![Product::CWasm],
            "c-kit" => vec![Product::CKit],
            "nuget" => vec![Product::NuGet],
            _ => products_of(Platform::named(target)?),
        };
        for product in wanted {
            if !products.contains(&product) {
                products.push(product);
            }
        }
    }
    // NuGet goes last, because it packs what the others have built.
    products.sort_by_key(|product| *product == Product::NuGet);
    Ok(products)
}

/// Returns a platform's builds. Windows has no command, and musl has only the command.
fn products_of(platform: Platform) -> Vec<Product> {
    let mut products = Vec::from_iter(platform.of_the_command().map(Product::Command));
    if platform.system != System::Musl {
        products.extend([Product::Wheel(platform), Product::CLibraries(platform)]);
    }
    products
}

impl Product {
    fn platform(&self) -> Option<Platform> {
        match *self {
            Self::Command(it) | Self::Wheel(it) | Self::CLibraries(it) => Some(it),
            Self::CWasm | Self::CKit | Self::Sdist | Self::Crates | Self::Npm | Self::NuGet => None,
        }
    }

    fn build(self) -> Result<()> {
        match self {
            Self::Command(platform) => command::build(platform),
            Self::Wheel(platform) => packages::wheel(platform),
            Self::CLibraries(platform) => c_libraries::build(platform),
            Self::CWasm => c_libraries::build_wasm(),
            Self::CKit => c_kit::build(),
            Self::Sdist => packages::sdist(),
            Self::Crates => packages::crates(),
            Self::Npm => packages::npm(),
            Self::NuGet => nuget::build(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Product::{CLibraries, Command, Wheel},
        *,
    };
    use crate::dist::platform::X86_64_MUSL;

    #[test]
    fn both_spellings_of_linux_share_the_static_command() {
        let musl = "x86_64-unknown-linux-musl";
        let gnu = "x86_64-unknown-linux-gnu";
        let all = [Command(X86_64_MUSL), Wheel(X86_64_GLIBC), CLibraries(X86_64_GLIBC)];
        assert_eq!(products(&[musl]).unwrap(), all[..1]);
        assert_eq!(products(&[gnu]).unwrap(), all);
        assert_eq!(products(&[musl, gnu]).unwrap(), all);
    }

    #[test]
    fn the_nuget_packages_come_after_the_libraries() {
        for targets in [&[][..], &["nuget", "x86_64-unknown-linux-gnu"]] {
            assert_eq!(products(targets).unwrap().last(), Some(&Product::NuGet));
        }
    }

    #[test]
    fn windows_has_no_command() {
        let products = products(&["x86_64-pc-windows-msvc"]).unwrap();
        assert!(matches!(products[..], [Wheel(_), CLibraries(_)]), "{products:?}");
    }

    #[test]
    fn an_unknown_target_is_refused_with_the_known_ones() {
        let error = products(&["x86_64-unknown-linux-musl", "arm64"]).unwrap_err().to_string();
        assert!(error.contains("`arm64`") && error.contains("aarch64-apple-darwin"), "{error}");
    }
}
