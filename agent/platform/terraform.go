package platform

// TerraformSign is what shows that Terraform or OpenTofu manages a guest. It is a clause for messages.
type TerraformSign string

// The signs.
const (
	TerraformTag      TerraformSign = "a tag names it"
	TerraformNotes    TerraformSign = "the notes name it"
	TerraformMetadata TerraformSign = "the metadata names it"
	TerraformDefaults TerraformSign = "the settings have its provider's defaults"
	TerraformUser     TerraformSign = "its user has created or started the guest"
)

// SignsDigest stands for all signs in a guest's configuration, and changes with each of them.
type SignsDigest string

// Terraform is what a driver knows of the relation between a guest and Terraform. The zero value is a guest without a sign.
type Terraform struct {
	// Sign is in the guest's own configuration, and so moves with it.
	Sign TerraformSign
	// Signs is empty unless the driver can tell where the signs come from. InheritedSigns are those that a person's clone
	// has got from its template. While they are the only ones, they do not count.
	Signs, InheritedSigns SignsDigest
	// HasUser is true if a user of Terraform has worked on the guest. Only one host's log shows that, so it must be remembered.
	HasUser bool
	// HasHarmlessProvider is true if the guest has the mark of a provider that only migrates it back. That outranks HasUser.
	HasHarmlessProvider bool
	// HasConsent is true if the guest's owner has written into its configuration that it may migrate.
	HasConsent bool
	// IsDenied is true if an operator has stated that the guest is not Terraform's. Only IsManaged regards it.
	IsDenied bool
	// HowToConsent says how to write that on this platform.
	HowToConsent string
}

// IsManaged reports whether the guest has any sign, also one that does not hold it.
func (t Terraform) IsManaged() bool {
	return !t.IsDenied && (t.hasOwnSign() || t.HasUser || t.HasHarmlessProvider || t.HasConsent)
}

func (t Terraform) hasOwnSign() bool {
	isInherited := t.Signs != "" && t.Signs == t.InheritedSigns
	return t.Sign != "" && !isInherited
}

// FindHoldingSign returns the sign for which the guest needs a consent that its configuration lacks, or "".
func (t Terraform) FindHoldingSign() TerraformSign {
	switch {
	case t.HasConsent:
		return ""
	case t.hasOwnSign():
		return t.Sign
	case t.HasUser && !t.HasHarmlessProvider:
		return TerraformUser
	}
	return ""
}
