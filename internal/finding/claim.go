package finding

// ClaimKind is the kind of the hardware claim that carries a guest's finding to other hosts.
const ClaimKind = "finding"
