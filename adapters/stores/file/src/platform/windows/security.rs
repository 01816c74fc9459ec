//! Security descriptors and accounts. An account is the text form of its SID, such as `S-1-5-18`.

use std::{
    ffi::{CStr, OsStr, c_void},
    fs::File,
    io,
    os::windows::{
        ffi::OsStrExt as _,
        io::{AsRawHandle as _, FromRawHandle as _, OwnedHandle},
    },
    path::Path,
    ptr::null_mut,
};

use windows_sys::Win32::{
    Foundation::LocalFree,
    Security::{
        ACCESS_ALLOWED_ACE, ACE_HEADER, ACL,
        Authorization::{
            ConvertSidToStringSidA, ConvertStringSecurityDescriptorToSecurityDescriptorW,
            GetSecurityInfo, SDDL_REVISION_1, SE_FILE_OBJECT, SetSecurityInfo,
        },
        DACL_SECURITY_INFORMATION, GetAce, GetSecurityDescriptorControl, GetTokenInformation,
        OWNER_SECURITY_INFORMATION, PROTECTED_DACL_SECURITY_INFORMATION, PSID, SE_DACL_PROTECTED,
        SECURITY_ATTRIBUTES, TOKEN_QUERY, TOKEN_USER, TokenUser,
        UNPROTECTED_DACL_SECURITY_INFORMATION,
    },
    Storage::FileSystem::CreateDirectoryW,
    System::{
        SystemServices::{ACCESS_ALLOWED_ACE_TYPE, ACCESS_ALLOWED_CALLBACK_ACE_TYPE},
        Threading::{GetCurrentProcess, OpenProcessToken},
    },
};

use super::errors::{check, check_code};

const EVERYONE: &str = "S-1-1-0";

/// The owner and the permissions of a file or folder.
pub(super) struct Security {
    /// Owns the memory that `owner` and `permissions` point into.
    descriptor: Allocation,
    owner: PSID,
    /// Null if everyone may do everything.
    permissions: *mut ACL,
}

impl Security {
    /// Reads the security of `file`, which must be open with the right to read its permissions.
    pub(super) fn of(file: &File) -> io::Result<Self> {
        let (mut descriptor, mut owner, mut permissions) = (null_mut(), null_mut(), null_mut());
        // SAFETY: the handle is open, and each pointer is null or valid for a write.
        check_code(unsafe {
            GetSecurityInfo(
                file.as_raw_handle(),
                SE_FILE_OBJECT,
                OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION,
                &raw mut owner,
                null_mut(),
                &raw mut permissions,
                null_mut(),
                &raw mut descriptor,
            )
        })?;
        Ok(Self { descriptor: Allocation(descriptor), owner, permissions })
    }

    pub(super) fn owner(&self) -> io::Result<String> {
        // SAFETY: a SID that is not null is part of the descriptor.
        if self.owner.is_null() { Ok(EVERYONE.into()) } else { unsafe { account(self.owner) } }
    }

    /// Returns the accounts to which an entry allows any of `rights`. Denials are ignored.
    pub(super) fn accounts_with(&self, rights: u32) -> io::Result<Vec<String>> {
        // SAFETY: a list that is not null is part of the descriptor.
        let Some(count) = unsafe { self.permissions.as_ref() }.map(|list| list.AceCount) else {
            return Ok(vec![EVERYONE.into()]);
        };
        let mut accounts = Vec::new();
        for index in 0..count {
            let mut entry = null_mut();
            // SAFETY: the list has this entry, and every entry starts with a header. Both types that
            // allow access continue with a mask and a SID.
            unsafe {
                check(GetAce(self.permissions, index.into(), &raw mut entry))?;
                let kind = u32::from((*entry.cast::<ACE_HEADER>()).AceType);
                let entry = entry.cast::<ACCESS_ALLOWED_ACE>();
                if matches!(kind, ACCESS_ALLOWED_ACE_TYPE | ACCESS_ALLOWED_CALLBACK_ACE_TYPE)
                    && (*entry).Mask & rights != 0
                {
                    accounts.push(account((&raw mut (*entry).SidStart).cast())?);
                }
            }
        }
        Ok(accounts)
    }

    /// Gives these permissions to `file`, which must be open with the rights to read and change them.
    pub(super) fn apply_permissions(&self, file: &File) -> io::Result<()> {
        let (mut control, mut revision) = (0, 0);
        // SAFETY: the descriptor is valid, and both pointers are valid for a write.
        check(unsafe {
            GetSecurityDescriptorControl(self.descriptor.0, &raw mut control, &raw mut revision)
        })?;
        let inheritance = if control & SE_DACL_PROTECTED == 0 {
            UNPROTECTED_DACL_SECURITY_INFORMATION
        } else {
            PROTECTED_DACL_SECURITY_INFORMATION
        };
        let (handle, parts) = (file.as_raw_handle(), DACL_SECURITY_INFORMATION | inheritance);
        let (none, list) = (null_mut(), self.permissions);
        // SAFETY: the handle is open, and the list is null or part of the descriptor.
        check_code(unsafe {
            SetSecurityInfo(handle, SE_FILE_OBJECT, parts, none, none, list, null_mut())
        })
    }
}

/// Returns the account of this process.
pub(super) fn current_user() -> io::Result<String> {
    let mut token = null_mut();
    // SAFETY: the pointer is valid for a write, and the new handle has no other owner.
    let token = unsafe {
        check(OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &raw mut token))?;
        OwnedHandle::from_raw_handle(token)
    };
    // Aligned for `TOKEN_USER`, with room for the longest SID after it.
    let mut buffer = [0_u64; 16];
    let (mut size, user) = (size_of_val(&buffer) as u32, buffer.as_mut_ptr().cast());
    // SAFETY: the buffer has this size. After a success it has a `TOKEN_USER`, and its SID.
    unsafe {
        check(GetTokenInformation(token.as_raw_handle(), TokenUser, user, size, &raw mut size))?;
        account((*user.cast::<TOKEN_USER>()).User.Sid)
    }
}

/// Creates a folder that inherits no permissions, and gives full access to it and its files to the
/// system, the administrators and this user.
pub(super) fn create_private_folder(path: &Path) -> io::Result<()> {
    let user = current_user()?;
    let descriptor = parse(&format!("D:P(A;OICI;FA;;;SY)(A;OICI;FA;;;BA)(A;OICI;FA;;;{user})"))?;
    let attributes = SECURITY_ATTRIBUTES {
        nLength: size_of::<SECURITY_ATTRIBUTES>() as u32,
        lpSecurityDescriptor: descriptor.0,
        bInheritHandle: 0,
    };
    // SAFETY: the path ends with a NUL, and the descriptor outlives the call.
    check(unsafe { CreateDirectoryW(wide(path.as_os_str())?.as_ptr(), &raw const attributes) })
}

#[cfg(test)]
pub(super) fn let_everyone_write(path: &Path) {
    use windows_sys::Win32::Security::SetFileSecurityW;

    let (path, descriptor) = (wide(path.as_os_str()).unwrap(), parse("D:P(A;;FA;;;WD)").unwrap());
    // SAFETY: the path ends with a NUL, and the descriptor outlives the call.
    check(unsafe { SetFileSecurityW(path.as_ptr(), DACL_SECURITY_INFORMATION, descriptor.0) })
        .unwrap();
}

/// Returns the descriptor for a text in the Security Descriptor Definition Language.
fn parse(text: &str) -> io::Result<Allocation> {
    let mut descriptor = Allocation(null_mut());
    // SAFETY: the text ends with a NUL, and the pointer is valid for a write.
    check(unsafe {
        ConvertStringSecurityDescriptorToSecurityDescriptorW(
            wide(text.as_ref())?.as_ptr(),
            SDDL_REVISION_1,
            &raw mut descriptor.0,
            null_mut(),
        )
    })?;
    Ok(descriptor)
}

/// # Safety
///
/// `sid` points to a SID.
unsafe fn account(sid: PSID) -> io::Result<String> {
    let mut text = null_mut();
    // SAFETY: the SID is valid. After a success, `text` is an allocation that ends with a NUL.
    unsafe {
        check(ConvertSidToStringSidA(sid, &raw mut text))?;
        let text = Allocation(text.cast());
        Ok(CStr::from_ptr(text.0.cast()).to_string_lossy().into_owned())
    }
}

fn wide(text: &OsStr) -> io::Result<Vec<u16>> {
    if text.as_encoded_bytes().contains(&0) {
        return Err(io::ErrorKind::InvalidFilename.into());
    }
    Ok(text.encode_wide().chain([0]).collect())
}

/// Memory that the system has allocated for its caller, or null.
struct Allocation(*mut c_void);

impl Drop for Allocation {
    fn drop(&mut self) {
        // SAFETY: the pointer is null or comes from `LocalAlloc`, and has no other owner.
        unsafe { LocalFree(self.0) };
    }
}
